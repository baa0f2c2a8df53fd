// An adapter that keeps oidc-provider's sessions, grants and tokens in SQLite, so that a restart signs nobody out.

import { DatabaseSync } from 'node:sqlite'
import type { Adapter, AdapterPayload } from 'oidc-provider'

export function openStore(file: string): (model: string) => Adapter {
  const db = new DatabaseSync(file, { timeout: 5000 })
  db.exec(`
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS rows (model TEXT, id TEXT, payload TEXT, expires INTEGER, PRIMARY KEY (model, id));
    CREATE INDEX IF NOT EXISTS by_uid ON rows (model, payload ->> 'uid');
    CREATE INDEX IF NOT EXISTS by_grant ON rows (model, payload ->> 'grantId');
    CREATE INDEX IF NOT EXISTS by_expiry ON rows (expires)`)
  const sql = db.createTagStore()
  const parse = (row?: Record<string, unknown>): AdapterPayload | undefined => row && JSON.parse(String(row.payload))
  setInterval(() => sql.run`DELETE FROM rows WHERE expires < unixepoch()`, 60_000).unref()

  return (model) => ({
    async upsert(id, payload, seconds) {
      void sql.run`REPLACE INTO rows VALUES (${model}, ${id}, ${JSON.stringify(payload)}, unixepoch() + ${seconds ?? null})`
    },
    async consume(id) {
      void sql.run`UPDATE rows SET payload = json_insert(payload, '$.consumed', unixepoch()) WHERE model = ${model} AND id = ${id}`
    },
    find: async (id) => parse(sql.get`SELECT payload FROM rows WHERE model = ${model} AND id = ${id}`),
    findByUid: async (uid) => parse(sql.get`SELECT payload FROM rows WHERE model = ${model} AND payload ->> 'uid' = ${uid}`),
    findByUserCode: async () => undefined, // only the device flow has such codes, and Keyraft runs that
    destroy: async (id) => void sql.run`DELETE FROM rows WHERE model = ${model} AND id = ${id}`,
    revokeByGrantId: async (id) => void sql.run`DELETE FROM rows WHERE model = ${model} AND payload ->> 'grantId' = ${id}`,
  })
}
