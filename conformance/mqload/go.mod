module mqload

go 1.22
