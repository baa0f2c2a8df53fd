// Texts for the quorum, backups, sign-ins in the audit log, and checks.
export const operations = {
  'quorum.title': 'The next failure stops all writes',
  'quorum.missing': 'Only {answering} of {voters} voters answer. Start or replace {missing}.',
  'quorum.two': 'The cluster has only 2 voters and needs both. Add a third voter.',
  'quorum.open': 'Show the nodes',
  'cluster.contact_unknown': 'unknown',
  'cluster.snapshot_key': 'A restore on other machines also needs the cluster’s sealing key: the key from the setting seal.key_file, or the file seal.key in the data folder. The backup does not contain that key. Keep a copy of the key in a separate place.',
  'cluster.restore_safety': 'The safety backup is {file} in the data folder of node {node}.',
  'cluster.restore_foreign': 'The backup is from another cluster',
  'cluster.restore_foreign_help': 'First add that cluster’s sealing key to the key file of every node.',
  'audit.hide_logins': 'Hide sign-ins',
  'audit.through': 'through {client}',
  'audit.signed_in': 'signed in',
  'access.built_in': 'built-in',
  'access.tokens_stay': 'Access tokens that they already have stay valid until they expire.',
  'check.notes': 'No step has failed, but the steps marked ! are untested or need your attention.',
}
