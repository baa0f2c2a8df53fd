"""Usage: python pyjwt.py GATEWAY JWT. It prints the end user that PyJWT reads, or fails."""

import sys

import jwt

gateway, assertion = sys.argv[1:]
key = jwt.PyJWKClient(gateway + "/jwks").get_signing_key_from_jwt(assertion)
print(jwt.decode(assertion, key, algorithms=["RS256"])["http://wso2.org/claims/enduser"])
