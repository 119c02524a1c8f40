module concord.invalid/teller

go 1.19

require (
	concord.invalid/concord.git/Sources/Client/go v0.0.0
	github.com/lib/pq v1.10.7
)

replace concord.invalid/concord.git/Sources/Client/go => ../../../../Sources/Client/go

// Debian's package golang-github-lib-pq-dev has the driver. Remove this line to download it instead.
replace github.com/lib/pq => /usr/share/gocode/src/github.com/lib/pq
