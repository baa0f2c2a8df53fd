#!/usr/bin/env bash
# SoftHSM 2.6.1 (Debian 12, package version 2.6.1-2.1) does not find a token again that was away for a moment.
#
# Expected: PKCS #11 says that C_GetSlotList with a NULL list checks the slots again. A token whose folder
# is back, for example after a network file system was mounted again, should thus work again.
# Seen: once a process has asked for the token while its folder was away, C_GetTokenInfo keeps returning
# CKR_GENERAL_ERROR (0x5). Only C_Finalize and C_Initialize bring the token back:
#
#   start: test
#   away: 0x5
#   back: 0x5
#   initialized again: test
#
# Keyraft therefore starts a new keyraft-signer process after a device has failed (ADR 21).
# This script needs Debian 12 with current package lists, and python3. It exits 1 if the behaviour has changed.
set -euo pipefail
version=2.6.1-2.1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get download -qq "libsofthsm2=$version" "softhsm2=$version" 2>download.log || { cat download.log; exit 2; }
for package in *.deb; do dpkg -x "$package" root; done
module=$(find "$dir/root" -type f -name libsofthsm2.so)
mkdir tokens
echo "directories.tokendir = $dir/tokens" >conf
export SOFTHSM2_CONF=$dir/conf
root/usr/bin/softhsm2-util --module "$module" --init-token --free --label test --pin 1234 --so-pin 12345678 >/dev/null

seen=$(
	python3 - "$module" <<'PYTHON'
import ctypes, os, sys, time

module = ctypes.CDLL(sys.argv[1])

def show(step):
    count = ctypes.c_ulong()
    module.C_GetSlotList(1, None, ctypes.byref(count))
    slots = (ctypes.c_ulong * count.value)()
    module.C_GetSlotList(1, slots, ctypes.byref(count))
    labels = []
    for slot in slots[:count.value]:
        info = ctypes.create_string_buffer(256)
        result = module.C_GetTokenInfo(ctypes.c_ulong(slot), info)
        labels.append(hex(result) if result else info.raw[:32].strip().decode())
    print(step + ":", *filter(None, labels))

module.C_Initialize(None)
show("start")
os.rename("tokens", "away")
show("away")
os.rename("away", "tokens")
time.sleep(1)
show("back")
module.C_Finalize(None)
module.C_Initialize(None)
show("initialized again")
PYTHON
)
echo "SoftHSM $version"
echo "$seen"
[ "$seen" = $'start: test\naway: 0x5\nback: 0x5\ninitialized again: test' ] || exit 1
