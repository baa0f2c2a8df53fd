apiVersion: v2
name: keyraft
description: A clustered OAuth 2 token service
type: application
home: https://github.com/keyraft/keyraft
# The oldest version whose schema the tests check the chart against.
kubeVersion: ">=1.30.0-0"
# "make release" sets both versions from the tag.
version: 0.0.0
appVersion: 0.0.0
