#!/bin/bash
# complete.sh SHELL LINE prints the words that the shell offers for the end of the line.
set -eu
export LINE=$2
case $1 in
bash)
    read -ra COMP_WORDS <<<"$LINE"
    COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
    . "/usr/share/bash-completion/completions/${COMP_WORDS[0]}"
    _kvstore "${COMP_WORDS[0]}" "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
    echo "${COMPREPLY[@]}"
    ;;
fish)
    fish -c 'complete -C $LINE' | cut -f 1
    ;;
zsh)
    # zsh completes only at a terminal. The command is a function that keeps its last word.
    mount -t devpts -o newinstance devpts /dev/pts
    echo 'autoload compinit; compinit; PS1=ready; kvstore-cli() { echo $@[-1] >word; exit; }' >.zshrc
    rm -f word
    TERM=vt100 timeout 60 zsh -c '
        zmodload zsh/zpty
        zpty shell zsh -i
        zpty -r shell seen "*ready*"
        zpty -w shell "$LINE$(print "\t")"
        zpty -r shell >&2 || true'
    cat word
    ;;
esac
