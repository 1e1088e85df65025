module mqload

go 1.27
