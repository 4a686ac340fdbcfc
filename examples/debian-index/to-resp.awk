BEGIN { RS = "" }
$2 ~ names {
    key = "pkg:" $2
    value = $0 "\n"
    printf "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", length(key), key, length(value), value
}
