/// The shell side of completion. Each script passes the typed line to `concord`, so it stays valid across upgrades.
enum CompletionScript {
    /// The hidden command that the scripts call.
    static let request = "__complete"
    /// The answer that asks the shell to complete a file name.
    static let files = ":files"

    static func text(for shell: String) -> String {
        switch shell {
        case "zsh": zsh
        case "fish": fish
        default: bash
        }
    }

    private static let bash = #"""
        _concord() {
            local line=${COMP_LINE:0:COMP_POINT} word quoted
            # Bash replaces only $2, the text after the last ':', '=' or opening quote.
            local before=${line%"$2"}
            local kept=${before##*[^\\] }
            COMPREPLY=()
            while IFS= read -r word; do
                printf -v quoted %q "$word"
                if [[ $word == \#(files) ]]; then
                    compopt -o default
                elif [[ $before != *[\"\'] ]]; then
                    COMPREPLY+=("${quoted#"$kept"}")
                elif [[ $word != *[\"\'\$\`\\!]* ]]; then
                    COMPREPLY+=("$word")
                fi
            done < <("${1/#\~/$HOME}" \#(request) "$line" 2>/dev/null)
        }
        complete -F _concord concord
        """#

    private static let zsh = #"""
        #compdef concord
        _concord() {
            local -a found
            found=(${(f)"$(${~words[1]} \#(request) "${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null)"})
            if [[ $found[1] == \#(files) ]]; then _files; else compadd -a found; fi
        }
        if [[ $funcstack[1] == _concord ]]; then _concord "$@"; else compdef _concord concord; fi
        """#

    private static let fish = #"""
        function __concord_complete
            set -l found (concord \#(request) (commandline -cp | string join ' ') 2>/dev/null)
            if test "$found" = \#(files)
                __fish_complete_path (commandline -ct)
            else
                string join -- \n $found
            end
        end
        complete -c concord -f -a '(__concord_complete)'
        """#
}
