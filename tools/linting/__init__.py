"""./dev lint, ./dev format, clang-tidy, header proofs and ./dev stats."""
