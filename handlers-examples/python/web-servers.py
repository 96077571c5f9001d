#!/usr/bin/env python3
# A state handler: writes the address of each live web server to a file.
import json
import os
import sys

path = os.environ.get("LIST_FILE", "/var/lib/web-servers")
members = json.load(sys.stdin)["members"]

# The rename ensures that a reader never sees half a list.
with open(f"{path}.new", "w") as out:
    for member in members:
        print(member["addr"], file=out)
os.replace(f"{path}.new", path)
# Reload the program that reads the list here.
