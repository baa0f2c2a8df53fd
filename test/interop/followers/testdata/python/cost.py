"""Prints what a check costs in CPU time beside PyJWT's verification, for the tokens in the file that the argument names."""

import sys
import time
from pathlib import Path
from statistics import median

import jwt
from settings import AUDIENCE, ISSUER, follower

while not follower.fresh:
    time.sleep(0.1)
tokens = Path(sys.argv[1]).read_text().split()
key = jwt.PyJWKClient(f"{ISSUER}/oauth2/jwks").get_signing_key_from_jwt(tokens[0])
verifications, checks = [], []
for _ in range(21):
    began = time.thread_time()
    verified = [jwt.decode_complete(token, key, [key.algorithm_name], audience=AUDIENCE) for token in tokens]
    between = time.thread_time()
    for token in verified:
        follower.check(token["header"], token["payload"])
    checks.append(time.thread_time() - between)
    verifications.append(between - began)
check, verify = (median(times) / len(tokens) * 1e6 for times in (checks, verifications))
print(f"Python, {key.algorithm_name}: check {check:.1f} µs / PyJWT {verify:.1f} µs = {check / verify:.3f}")
