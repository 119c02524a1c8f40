// Nothing imports this module. Linking it supplies the functions of libcurl that Foundation's static library calls.
