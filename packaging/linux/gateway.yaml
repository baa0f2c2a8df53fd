# Settings of keyraft-gateway.service. "keyraft config example --gateway" prints all settings.
# After a change, run: systemctl restart keyraft-gateway (for log_level, reload is enough)

nodes: [http://127.0.0.1:9763]
listen: 127.0.0.1:9768
cache_file: /var/lib/keyraft-gateway/cache
# access_log: /var/log/keyraft-gateway/access.log

# Create the credential before the first start:
#   keyraft gateway register NAME --credential-out /etc/keyraft/gateway.credential
#   chown keyraft-gateway /etc/keyraft/gateway.credential
credential_file: /etc/keyraft/gateway.credential
