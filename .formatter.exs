# `make format` and `.ci/lint` name the files.
[line_length: 100]
