module paho_go

go 1.27

require github.com/eclipse/paho.golang v0.24.0
