#!/usr/bin/env tests/python
"""10,000 contended writes of each kind through three proxies."""
from testkit.s3_proxies import main

main(10008)
