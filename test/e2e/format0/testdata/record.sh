#!/usr/bin/env bash
# Records the data of a build from before format 1: record.sh PROGRAM COMMIT. It needs curl, jq and zip.
# COMMIT.zip gets a backup, the folders of a stopped and a killed node, and that build's answers to calls.
# The secrets in it protect only this data.
set -euo pipefail
program=$(realpath "$1") commit=$2 target=$(realpath "$(dirname "$0")")/$2.zip
work=$(mktemp -d) && cd "$work" && mkdir out
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT

head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' >out/seal.key
head -c 32 /dev/urandom | base64 | tr '+/' '-_' | tr -d '=' >admin.token
chmod 600 out/seal.key admin.token
KEYRAFT_TOKEN=$(cat admin.token)
export KEYRAFT_TOKEN KEYRAFT_ADDR

keyraft() { "$program" "$@" --yes >/dev/null </dev/null; }
admin() { curl -fsS -H "Authorization: Bearer $KEYRAFT_TOKEN" "$KEYRAFT_ADDR/admin/v1/$1" "${@:2}"; }
await() { for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; echo "timeout: $*" >&2; exit 1; }
token() { curl -sS -u "$1:$(cat "$1.secret")" -d grant_type=client_credentials ${2:+-d "$2"} "$KEYRAFT_ADDR/oauth2/token" | jq -r .access_token; }

start() {
  "$program" server --bootstrap --node-id n1 --data-dir "$1" --issuer https://id.example --seal-key-file out/seal.key \
    --admin-token-file admin.token --api-addr 127.0.0.1:0 --cluster-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0 \
    --storage-ballast 0 --log-level error >"$1.ready" &
  node=$!
  await grep -q url "$1.ready"
  KEYRAFT_ADDR=$(jq -r .url "$1.ready")
  await curl -fs "$KEYRAFT_ADDR/readyz"
}

# finish NAME keeps the folder as a kill leaves it, with all records only in its log. Then it takes a backup, and stops the node.
finish() {
  kill -STOP $node && cp -r "$1" "out/$1-killed" && kill -CONT $node
  keyraft operator snapshot save "out/$1.snap"
  kill $node && wait $node && cp -r "$1" "out/$1-stopped"
}

# A cluster without APIs.
start plain
keyraft scope create read
keyraft client create --id svc --grant client_credentials --scope read --default-audience https://svc.example --secret-out svc.secret
keyraft user create alice --email alice@example.com --no-password
cp svc.secret out/plain.secret && rm svc.secret
finish plain

start full
[ "$commit" = ed6553b1 ] || open=(--subscription open) # it has no subscriptions
keyraft scope create read && keyraft scope create write
keyraft api create notes "${open[@]}" --resource 'GET /*=read' --resource 'DELETE /*=write'
keyraft client create --id svc --grant client_credentials --scope read --secret-out svc.secret
if [ "$commit" != 67243c64 ]; then
  finish full
  cd out && rm -f "$target" && zip -qr9 "$target" . && exit
fi

keyraft client create --id dev --grant client_credentials --scope keyraft:apis,keyraft:applications --secret-out dev.secret
developer_token=$(token dev)
developer() { KEYRAFT_TOKEN=$developer_token keyraft "$@"; }
orders=(--create-missing --resource 'GET /*=orders:read' --resource 'DELETE /*=orders:write')

keyraft plan create two --quota 2/month
keyraft api create orders --context /orders --audience https://orders.example --sandbox --description 'All orders' \
  "${orders[@]}" --public 'GET /health' --closed 'DELETE /all' --contact-email help@example.com --claim-header team
keyraft api create metered --subscription self_service --plan two --resource 'GET /*='
keyraft api create keys-only --subscription open --token-header none --resource 'GET /*='
keyraft api create tokens-only --subscription open --api-keys=false --resource 'GET /*='
keyraft api create off --subscription open --enabled=false --resource 'GET /*='
keyraft api create shop-open --subscription open --audience https://shop.example --resource 'GET /*='
keyraft api create shop-closed --audience https://shop.example --resource 'GET /*='
keyraft api create pay --context /v1 --address https://pay.example/v1 --backend https://pay.internal --resource 'GET /*='
keyraft api create blog --context /v1 --address https://blog.example/v1 --backend https://blog.internal --resource 'GET /*='
keyraft api create gone --context /gone --audience https://gone.example "${orders[@]}"
keyraft api create purged --context /purged --audience https://purged.example --resource 'GET /*='
developer api create drafted --context /drafted --subscription self_service --resource 'GET /*='
keyraft api confirm drafted
developer api update drafted --context /moved
developer api create unconfirmed --context /unconfirmed --resource 'GET /*='

for app in Full Narrow Sandbox Asks More Declined Blocked Binned; do developer application create $app; done
for app in Full Narrow Sandbox Asks More Declined Blocked Binned; do developer subscription request orders --application $app --message Please; done
for app in Full Blocked Binned; do keyraft subscription approve orders --application $app; done
for app in Narrow More; do keyraft subscription approve orders --application $app --scope orders:read; done
keyraft subscription approve orders --application Sandbox --sandbox
developer subscription request orders --application More --scope orders:write
keyraft subscription decline orders --application Declined --reason 'Not yet'
developer subscription request metered --application Full
developer subscription request drafted --application Full
keyraft subscription create gone --application Narrow --scope orders:read
keyraft subscription create gone --application Blocked
keyraft subscription block gone --application Blocked
for app in Full Narrow Asks More Declined Blocked Binned; do keyraft api-key create $app --key-out $app.key; done
keyraft api-key create Sandbox --type SANDBOX --key-out Sandbox.key
keyraft api-key create Sandbox --key-out Production.key
keyraft api-key create Full --api notes --scope read --key-out Reader.key
keyraft subscription block orders --application Blocked

for client in reader blocked; do
  keyraft client create --id $client --grant client_credentials --scope read,orders:read --resource https://orders.example,https://shop.example --secret-out $client.secret
  keyraft subscription create orders --client-id $client
done
keyraft client create --id bare --grant client_credentials --scope read --resource https://orders.example --secret-out bare.secret
keyraft subscription create orders --client-id bare
keyraft subscription block orders --client-id blocked
keyraft subscription create notes --client-id blocked
keyraft subscription block notes --client-id blocked

keyraft role create partner
keyraft user create alice --email alice@example.com --no-password
keyraft user create paul --role partner --no-password
keyraft application delete Binned
keyraft api delete gone
keyraft api delete purged --purge

keyraft gateway register edge --credential-out edge.credential
"$program" gateway --nodes "$KEYRAFT_ADDR" --credential-file edge.credential --listen 127.0.0.1:0 --log-level error >edge.ready &
edge=$!
await grep -q listen edge.ready
gateway=http://$(jq -r .listen edge.ready)
await curl -fs "$gateway/readyz"

# call CALLER SECRET FORM HEADER appends the answers to one caller's calls. FORM is that of her token request.
call() {
  for request in 'notes GET /1' 'notes DELETE /1' 'orders GET /orders/1' 'orders DELETE /orders/1' 'orders GET /orders/health' \
    'orders DELETE /orders/all' 'keys-only GET /1' 'tokens-only GET /1' 'off GET /1' 'shop-open GET /1' 'shop-closed GET /1' \
    'drafted GET /drafted/1' 'drafted GET /moved/1' 'unconfirmed GET /unconfirmed/1' 'gone GET /gone/1' 'metered GET /1'; do
    read -r api method path <<<"$request"
    jq -nc --arg caller "$1" --arg secret "$2" --arg form "$3" --arg api "$api" --arg method "$method" --arg path "$path" \
      --argjson status "$(validate "$api" "$method" "$path" "$4")" '$ARGS.named' >>out/calls.json
  done
}
validate() { curl -s -o /dev/null -w '%{http_code}' -H "$4" -H "X-Forwarded-Method: $2" -H "X-Forwarded-Uri: $3" "$gateway/validate?api=$1"; }

for _ in 1 2; do validate metered GET /1 "X-API-Key: $(cat Full.key)" >/dev/null; done
for key in *.key; do call "$key" "$(cat "$key")" '' "X-API-Key: $(cat "$key")"; done
for client in svc reader blocked bare; do
  for form in scope=read 'scope=read&resource=https://shop.example' 'scope=orders:'{read,write}'&resource=https://orders.example'; do
    call $client "$(cat $client.secret)" "$form" "Authorization: Bearer $(token $client "$form")"
  done
done

kill $edge && wait $edge
sleep 20 # the leader logs its counts every ten seconds
for api in orders notes metered; do
  for by in hour day month; do admin "apis/$api/usage?by=$by" >"out/usage-$api-$by.json"; done
done
finish full
cd out && rm -f "$target" && zip -qr9 "$target" .
