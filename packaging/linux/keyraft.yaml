# Settings of keyraft.service. "keyraft config example" prints all settings, and "man keyraft-server" the flags.
# After a change, run: systemctl restart keyraft (for log_level, reload is enough)
# To send mail, add the section smtp. The user keyraft must be able to read every file that a setting names.

data_dir: /var/lib/keyraft
ops_addr: 127.0.0.1:9767

# The first node of a cluster writes its admin token into this file.
admin_token_file: /var/lib/keyraft/admin.token

# Daily backups. Put the credentials for S3 into /etc/keyraft/keyraft.env.
# backup: {to: "s3://backups/keyraft"}

# Choose one of the two before the first start. Only the first node creates the cluster, for which it needs the section seal.
#bootstrap: true
#join: https://node1.example.com:9443
#join_token_file: /etc/keyraft/join.token

# Without the settings below, the first node is reachable only from this machine, at http://127.0.0.1:9763.
# A joining node then listens on the IP address by which it reaches the cluster.
#node_id: node1
#issuer: https://login.example.com
#api_addr: 0.0.0.0:9443
#api_advertise_addr: node1.example.com:9443
#cluster_addr: 0.0.0.0:9764
#cluster_advertise_addr: node1.example.com:9764
#gossip_addr: 0.0.0.0:9765
#gossip_advertise_addr: node1.example.com:9765
#gateway_gossip_addr: 0.0.0.0:9766
#gateway_gossip_advertise_addr: node1.example.com:9766
#tls:
#  cert_file: /etc/keyraft/api.crt
#  key_file: /etc/keyraft/api.key
#seal:
#  key_file: /etc/keyraft/seal.key
