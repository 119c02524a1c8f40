# Turns the output of --help, with backslashes already escaped, into man(7). Variables: page, version, date.
function text(line) {
    sub(/^ +/, "", line)
    gsub(/-/, "\\-", line)
    return "\\&" line
}
function heading(title) { print ".SH " (section = title) }

NR == 1 {
    printf ".TH %s 1 %s \"%s\"\n.nh\n.ad l\n", toupper(page), date, version
    heading("NAME")
    print page " \\- " text($0)
    next
}
/^Run .* COMMAND --help/ { next }
/^$/ { if (section == "DESCRIPTION") print ".PP"; next }
sub(/^Usage: /, "") { heading("SYNOPSIS"); print text($0); next }
/^(Commands|Arguments|Flags|Examples):$/ { heading(toupper(substr($0, 1, length($0) - 1))); next }
section == "SYNOPSIS" { heading("DESCRIPTION") }
section == "EXAMPLES" && sub(/^  # /, "") { print ".TP" }

# A row starts with its term, and two spaces separate the term from the explanation.
section ~ /^(COMMANDS|ARGUMENTS|FLAGS)$/ && /^  ([^ ]|    --)/ {
    sub(/^ +/, "")
    gap = index($0 "  ", "  ")
    print ".TP\n\\fB" text(substr($0, 1, gap - 1)) "\\fR"
    if (section == "COMMANDS") related = related (related ? ",\n" : "") ".BR " page "-" $1 " (1)"
    $0 = substr($0, gap)
}
NF { print text($0) }

END {
    if (!related && sub(/-.*/, "", page)) related = ".BR " page " (1)"
    if (related) { heading("SEE ALSO"); print related }
}
