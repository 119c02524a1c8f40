module concord.invalid/concord.git/Sources/Client/go

go 1.19
