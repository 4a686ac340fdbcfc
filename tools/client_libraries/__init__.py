"""Building, checking and packaging the libraries in clients/."""
