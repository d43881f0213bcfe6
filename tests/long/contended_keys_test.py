#!/usr/bin/python3
"""10,000 contended writes of each kind through three proxies."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'api'))
from s3_proxies_test import main   # noqa: E402

main(10008)
