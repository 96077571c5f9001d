#!/usr/bin/env python3
# On 'reeve event deploy v42', points /srv/app/current at /srv/app/releases/v42.
import os, re, sys
from pathlib import Path

app = Path(os.environ.get("APP_DIR", "/srv/app"))

# Any member can send the payload, so check it before you use it.
# With share_output, the sender sees the message of sys.exit, or an exception's last line.
version = sys.stdin.read().rstrip("\n")
if not re.fullmatch(r"[\w-][\w.-]*", version, re.ASCII):
    sys.exit("Not deployed: the payload must be a version, such as v42")
if not (app / "releases" / version).is_dir():
    sys.exit(f"Not deployed: {app}/releases/{version} is missing")

(app / "next").unlink(missing_ok=True)
(app / "next").symlink_to(f"releases/{version}")
(app / "next").replace(app / "current")
# Reload your application here.
print(f"Deployed {version}")
