#!/usr/bin/env python3
# On 'reeve event purge index.html', deletes /var/cache/app/index.html.
import os, re, sys
from pathlib import Path

cache = Path(os.environ.get("CACHE_DIR", "/var/cache/app"))

# Any member can send the payload, so check it before you use it.
# With share_output, the sender sees the message of sys.exit, or an exception's last line.
page = sys.stdin.read().rstrip("\n")
if not re.fullmatch(r"[\w-][\w.-]*", page, re.ASCII):
    sys.exit("Not purged: the payload must be a file name, such as index.html")
if not cache.is_dir():
    sys.exit(f"Not purged: {cache} is missing")

(cache / page).unlink(missing_ok=True)
print(f"Purged {page}")
