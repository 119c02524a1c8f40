module concord.invalid/driver

go 1.19

require concord.invalid/concord.git/Sources/Client/go v0.0.0

replace concord.invalid/concord.git/Sources/Client/go => ../../../Sources/Client/go
