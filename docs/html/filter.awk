# What Doxygen reads: the public headers and the pages are written for people, and lack its marks.
# Used by docs/html/Doxyfile as a filter: awk -f docs/html/filter.awk FILE
#
# In a header each comment becomes documentation; the one at its top belongs to the class that it
# names ("// Term: …"), else to the file. `// ---- title ----` begins a group of members.
# In a page each heading gets the anchor that it has on GitHub, and links lead there.
BEGIN { page = ARGV[1] ~ /\.md$/; name = label(ARGV[1]) }

page && /^ *```/ { fenced = !fenced; print $1; next }
page && fenced { print; next }
# Sections of the main page would stand between the pages, in the list of them.
page && /^##/ && name == "index" {
  sub(/^#+ +/, "")
  print "@anchor index-" anchor($0) "\n<h1>" $0 "</h1>"
  next
}
page && /^#/ {
  heading = $0
  sub(/^#+ +/, "", heading)
  print $0 (name == "index" ? "" : " {#" name (/^# / ? "" : "-" anchor(heading)) "}")
  next
}
page { print links(quoted($0)); next }

# ---- headers ----
/^ *\/\/ NOLINT/ { next }
/^template <>/ { print "/// @cond"; hidden = 1 }
hidden && /^};/ { print $0 "\n/// @endcond"; hidden = 0; next }
/^ *(friend )?(class|struct) [A-Za-z]+;/ { sub(/  \/\/.*/, ""); print; next }
/^ *\/\/ ---- / {
  sub(/\/\/ ---- /, "/// @name "); sub(/ -+$/, "")
  print close_group() $0 "\n/// @{"
  group = 1
  next
}
/^ *(private|protected|public):|^ *};/ && group && !/^    / { printf "%s", close_group() }
NR == 1 {
  if (match($0, /^\/\/ [A-Z][A-Za-z]+(<T>)?: /)) {
    class = substr($0, 4, RLENGTH - 5); sub(/<T>/, "", class)
    text = substr($0, RLENGTH + 1)
    $0 = "// " toupper(substr(text, 1, 1)) substr(text, 2)
    print "/// @class supervisorring::" class
  } else print "/// @file"
  sub(/\/\//, "///")
  print escaped($0)
  next
}
/^ *\/\/     / { sub(/\/\//, "///"); print; next }
/^ *\/\// { sub(/\/\//, "///"); print escaped($0); next }
/^ *}.*  \/\/ |^ *#/ { print; next }
/  \/\/ / { sub(/  \/\/ /, "  ///< "); at = index($0, "///<"); print substr($0, 1, at + 3) escaped(substr($0, at + 4)); next }
{ print }

function close_group() { if (!group) return ""; group = 0; return "/// @}\n" }

# What Doxygen would take for a command, a tag or a link; code stays as it is.
function escaped(text,   parts, count, i, result) {
  text = quoted(text)
  count = split(text, parts, "`")
  for (i = 1; i <= count; i++) {
    if (i % 2 && parts[i] !~ /<code>/) gsub(/[<>@#]/, "\\\\&", parts[i])
    result = result (i > 1 ? "`" : "") parts[i]
  }
  return result
}

# Code with a quote in it: to Doxygen `it' is a quotation.
function quoted(text,   code, before) {
  while (match(text, /`[^`]*`/)) {
    code = substr(text, RSTART + 1, RLENGTH - 2)
    if (code ~ /'/) { gsub(/[<>@#]/, "\\\\&", code); code = "<code>" code "</code>" }
    else code = "`" code "`"
    before = before substr(text, 1, RSTART - 1) code
    text = substr(text, RSTART + RLENGTH)
  }
  return before text
}

function anchor(heading) {
  heading = tolower(heading)
  gsub(/[^a-z0-9 _-]/, "", heading)
  gsub(/ /, "-", heading)
  return heading
}

# guides/children.md: children; README.md is the main page, which is called index.
# The README of an example has the name of its folder.
function label(file) {
  if (file ~ /(^|\/)examples\/[a-z_]+\/README\.md$/) sub(/\/README/, "", file)
  sub(/.*\//, "", file); sub(/\.md$/, "", file)
  return file == "README" ? "index" : tolower(file)
}

function links(text,   before, target, parts, title) {
  while (match(text, /\[[^][]*\]\([^):]+\)/)) {
    title = substr(text, RSTART, RLENGTH)
    target = title
    sub(/\(.*/, "", title); sub(/.*\]\(/, "", target); sub(/\)$/, "", target)
    split(target "#", parts, "#")
    if (target ~ /\.md(#|$)|^#/)
      title = title "(#" (parts[1] == "" ? name : label(parts[1])) (parts[2] == "" ? "" : "-" parts[2]) ")"
    else if (substr(text, RSTART - 1, 1) == "!") title = title "(" target ")"
    else title = substr(title, 2, length(title) - 2)  # a file that is no page
    before = before substr(text, 1, RSTART - 1) title
    text = substr(text, RSTART + RLENGTH)
  }
  return before text
}
