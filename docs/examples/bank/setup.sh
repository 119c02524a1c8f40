#!/usr/bin/env bash
# Prepares the cluster and the database, and writes a limited token for each program into the current directory.
# It needs an administrator's CONCORD_TOKEN_FILE.
set -euo pipefail

psql --quiet --no-psqlrc --set ON_ERROR_STOP=1 --file "$(dirname "$0")/schema.sql"
concord put --parents /bank/config/notice open
concord put /bank/balance 0
concord guard /bank/balance --lock /bank/account
concord guard /bank/chair --lock /bank/election

common=kv:read:/bank/,kv:write:/bank/balance/,kv:write:/bank/chair/,locks:write:/bank/,leases:write
concord role set front --allow $common,services:write:/front/,services:read:/accounts/,services:read:/teller/
concord role set teller --allow $common,services:write:/teller/,services:read:/accounts/
concord role set accounts --allow $common,services:write:/accounts/
concord role set worker --allow $common
for program in front teller accounts worker; do
    concord token create $program --role $program --out $program.token
done
