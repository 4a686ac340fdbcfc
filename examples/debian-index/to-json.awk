/^Package: / { name = $2; section = "none"; size = 0 }
/^Section: / { section = $2 }
/^Installed-Size: / { size = $2 }
/^$/ && name ~ names {
    printf "{\"key\":\"info:%s\",\"value\":\"{\\\"section\\\":\\\"%s\\\",\\\"size\\\":%d}\"}\n", name, section, size
}
