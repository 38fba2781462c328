# The manual page ringnode(1), from guides/reference: awk -v version=0.1.0 -f manual.awk PAGE...
#
# Each row of a table becomes an entry: | what | limit | beyond it |.
BEGIN {
  print ".TH RINGNODE 1 \"\" \"ringnode " version "\""
  # Identifiers are not hyphenated. The macros of man go by the register HY when they reset that.
  print ".nr HY 0\n.nh"
  print ".SH NAME\nringnode \\- a C++ node of an Erlang cluster"
  print ".SH SYNOPSIS\n.B ringnode\n.I command\n[\\fIflag\\fR]..."
  print ".SH DESCRIPTION"
}
/^# / { print ".SH " toupper(text(substr($0, 3))); next }
/^##+ / { sub(/^#+ /, ""); print ".SS " text($0); next }
/^\|[-| ]+\|$/ { next }
/^\|/ {
  cells = split(substr($0, 3, length($0) - 4), cell, / *\| */)
  if (!in_table) { in_table = 1; for (i = 1; i <= cells; i++) title[i] = cell[i]; next }
  print ".TP\n\\fB" text(cell[1]) "\\fR"
  if (cells == 2) print text(cell[2])
  else if (title[3] != "") print text(cell[2]) ": " text(cell[3])
  else print text(cell[3]) (cell[2] == "" ? "" : " (" title[2] ": " text(cell[2]) ")")
  next
}
{ in_table = 0 }
/^$/ { print ".PP"; next }
/^- / { print ".IP \\(bu 2\n" text(substr($0, 3)); next }
/^ / { sub(/^ +/, "") }
{ print text($0) }

# Without marks of Markdown; a link is its title.
function text(line,   link) {
  while (match(line, /\[[^]]*\]\([^)]*\)/)) {
    link = substr(line, RSTART + 1, RLENGTH - 1)
    sub(/\].*/, "", link)
    line = substr(line, 1, RSTART - 1) link substr(line, RSTART + RLENGTH)
  }
  gsub(/`/, "", line)
  gsub(/\\/, "\\e", line)
  gsub(/-/, "\\-", line)
  sub(/^[.']/, "\\\\\\&&", line)
  return line
}
