# What Doxygen reads: the public headers and the pages are written for people, and lack its marks.
# Used by docs/html/Doxyfile as a filter: awk -f docs/html/filter.awk FILE
#
# In a header each comment becomes documentation; the one at its top belongs to the class that it
# names ("// Term: …"), else to the file. `// ---- title ----` begins a group of members.
# In a page each heading gets the anchor that it has on GitHub, and links lead there.
BEGIN {
  "pwd -P" | getline root
  path = index(ARGV[1], root "/") == 1 ? substr(ARGV[1], length(root) + 2) : ARGV[1]
  page = path ~ /\.md$/
  name = label(path)

  # These pages and folders can be linked.
  while ((getline input <"_build/docs/modules/Doxyfile") > 0) {
    sub(/^INPUT \+= /, "", input)
    known[input]
    if (input ~ /^(guides|docs)\// && sub(/\/[^\/]*$/, "", input)) known[input]
  }
  known["README.md"]
}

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
  suffix = /^# / ? "" : "-" anchor(heading)
  if (again = seen[suffix]++) suffix = suffix "-" again
  print $0 (name == "index" ? "" : " {#" name suffix "}")
  next
}
page { print quoted(bold(links(path ~ /^_build/ ? linked_paths($0) : $0))); next }

# ---- headers ----
/^ *\/\/ NOLINT/ { next }
# Specializations are hidden. A partial one of `std` names our namespace in its parameter.
/^template <(>|supervisorring::)/ { print "/// @cond"; hidden = 1 }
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
    if (i % 2 && parts[i] !~ /<code>/) gsub(/[<>@#"\\]/, "\\\\&", parts[i])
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

# guides/cpp/state.md is cpp_state. README.md is the main page, which is called index.
function label(file,   parts, count) {
  if (file == "README.md") return "index"
  sub(/\.md$/, "", file)
  count = split(tolower(file), parts, "/")
  return (count > 1 ? parts[count - 1] "_" : "") parts[count]
}

# Returns the path from the root of a file that this page links to.
function resolve(file,   folder) {
  if (file == "") return path
  if (sub(/^\//, "", file)) return file
  folder = path
  sub(/[^\/]*$/, "", folder)
  while (sub(/^\.\.\//, "", file)) sub(/[^\/]*\/$/, "", folder)
  return folder file
}

# An API entry names a guide by its path.
function linked_paths(text) {
  gsub(/guides\/[a-z\/-]+\.md/, "[&](/&)", text)
  return text
}

# Doxygen ignores ** next to code. Bold text and code may go on in the next line.
function bold(text,   parts, count, i, result) {
  if (text == "") in_code = 0
  count = split(text, parts, "`")
  for (i = 1; i <= count; i++) {
    if (i > 1) in_code = !in_code
    while (!in_code && sub(/\*\*/, in_bold ? "</b>" : "<b>", parts[i])) in_bold = !in_bold
    result = result (i > 1 ? "`" : "") parts[i]
  }
  return result
}

# Doxygen would show the markup in the text of the link with which `text` ends.
function plain_title(text,   title) {
  if (!match(text, /\[[^[]*$/)) return text
  title = substr(text, RSTART)
  gsub(/`|\*\*/, "", title)
  return substr(text, 1, RSTART - 1) title
}

# A link's text may begin on the line before. A file that is no page keeps only that text.
function links(text,   before, target, parts, file) {
  while (match(text, /\]\([^):]+\)/)) {
    before = before substr(text, 1, RSTART - 1)
    target = substr(text, RSTART + 2, RLENGTH - 3)
    text = substr(text, RSTART + RLENGTH)
    split(target "#", parts, "#")
    file = resolve(parts[1])
    if (file in known)
      before = plain_title(before) "](#" label(file) (parts[2] == "" ? "" : "-" parts[2]) ")"
    else if (target ~ /\.(svg|png)$/) before = before "](" target ")"
    else if (match(before, /\[[^[]*$/))
      before = substr(before, 1, RSTART - 1) substr(before, RSTART + 1)
  }
  return before text
}
