module kvstore/scaleload

go 1.27.0
