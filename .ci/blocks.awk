# Prints the names of a page's blocks of commands, in order. Fails on an sh block that has no name.
# The line <!-- checked from PAGE: NAME... --> stands for blocks of a page in the same folder, printed as PAGE:NAME.
/^<!-- checked from [^ ]*: .* -->$/ { for (i = 5; i < NF; i++) print $4 $i; next }
/^<!-- checked: .* -->$/ { name = $3; next }
/^```/ {
    if (!inside && $0 == "```sh") {
        if (name == "") {
            print FILENAME ":" FNR ": a block of sh without <!-- checked: NAME --> above it" >"/dev/stderr"
            exit 1
        }
        if (name in seen) {
            print FILENAME ":" FNR ": a second block of the name " name >"/dev/stderr"
            exit 1
        }
        seen[name] = 1
        print name
    }
    inside = !inside
    name = ""
}
!inside && NF { if ($0 !~ /^```/) name = "" }
