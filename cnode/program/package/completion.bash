# bash completion for ringnode: its own help says what there is.
_ringnode() {
  local word=${COMP_WORDS[COMP_CWORD]} words=""
  if ((COMP_CWORD == 1)); then
    words=$(ringnode --help | awk '/^  [a-z]+  / { print $1 }')
  elif [[ $word == -* ]]; then
    words=$(ringnode "${COMP_WORDS[1]}" --help | grep -o '^  --[a-z-]*')
  fi
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _ringnode ringnode
