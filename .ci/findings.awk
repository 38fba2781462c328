# Prints the findings of clang-tidy that count, and fails if there are any.
#
#   awk -f findings.awk LIST_OF_NEW_FILES OUTPUT_OF_A_UNIT...
#
# A finding counts if it or one of its notes is in a new file. In the product's old files, those of
# the checks that .clang-tidy enables count too.

# Returns the file that this line points into.
function file_of_line(    path) {
  path = substr($0, 1, index($0, ":") - 1)
  sub(/^\.\//, "", path)
  while (sub(/[^\/.]+\/\.\.\//, "", path)) {}
  return path
}

# A header's finding is reported by each unit that includes it.
function end_finding() {
  if (counts && !printed[first_line]++) {
    printf "%s", text
    status = 1
  }
  text = counts = ""
}

NR == FNR { is_new[$0] = 1; next }
FNR == 1 { end_finding() }

/^[^ ]+:[0-9]+:[0-9]+: (warning|error): / {
  end_finding()
  first_line = $0
  is_only_for_new_files = /\[(custom|clang-diagnostic)-[^ ]*\]$/ && !/unused-private-field\]$/
  counts = FILENAME ~ /\/cnode[^\/]*\/findings$/ && file_of_line() ~ /^cnode\// &&
           !is_only_for_new_files
}
/^[^ ]+:[0-9]+:[0-9]+: / && file_of_line() in is_new { counts = 1 }
{ text = text $0 "\n" }

END {
  end_finding()
  exit status
}
