module milenatest

go 1.19
