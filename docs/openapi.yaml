# The root of the OpenAPI document. Each area has its paths and schemas in a file in openapi/.
# Every node serves the whole document as /openapi.json, and "make openapi" writes it to build/.
openapi: 3.0.3
info:
  title: Keyraft
  version: '1'
  description: |-
    This document describes every route of a Keyraft node. The test `TestOpenAPI` sends valid and invalid requests
    to each operation and validates the responses against this document. It also fails if the server and this
    document list different routes.

    **Tenants.** An operation marked `x-keyraft-tenanted` is also served for each tenant under `/t/{tenant}`. The
    tenant `default` is served only at the root.

    **Request validation.** Paths must match exactly, without a trailing slash. The server returns 400 for header
    names with an underscore, folded header lines, and a repeated `Host`, `Authorization` or `Content-Length`
    header. It also returns 400 if a request has both `Content-Length` and `Transfer-Encoding`. A body larger than
    `limits.body` gets 413, except that an API can have 4 MiB and its import 32 MiB.
    Headers larger than `limits.header` get 431, and the server closes the connection. Every
    `GET` route also accepts `HEAD`. An unsupported method gets 405 with an `Allow` header.

    **Errors.** OAuth endpoints return errors as defined in RFC 6749 §5.2. Browser endpoints return an HTML page.
    All other endpoints return a problem document (RFC 9457) that names the invalid field. After 503 with
    `Retry-After`, retry on this node or another node. `temporarily_unavailable` means that the request had no
    effect. `outcome_unknown` means that it may have taken effect. A retry with the same `Idempotency-Key` is not
    executed twice.

    **Messages.** A write to the admin or developer API may carry the header `X-Keyraft-Message`, with up to 1,000 bytes
    of UTF-8. Its audit rows show that text as `message`.

    **Read-only members.** A `PUT` or `PATCH` may send back the response of a `GET`. Read-only members such as
    `created_at` are ignored if they are unchanged. A changed read-only member gets 400.

    **Imports.** An administrator may add `?once=NAME` to the creation of a user, client, role, group, scope, identity
    provider, plan, API, subscription, application or API key, to an API's import and to the mapping of a key. Such an
    application has no owner unless it names one. Once the record has been created or found to exist, that name gets 409 `exists` in that collection, even
    after a deletion. So does a role, group or scope that was deleted in the last 90 days and that somebody still has.

    **Units.** Timestamps are seconds since 1970 UTC and durations are seconds, unless the field name ends in `_ms`.
servers:
  - url: /
security: []
tags:
  - name: OAuth
  - name: Login
    description: Pages for browsers. They work without JavaScript and are available in English and German. A form that has the field `once` from its page gets its first answer again if the same browser repeats it within five minutes.
  - name: Portal
    description: The HTML page and the session of the web portal. The portal uses the APIs below for everything else.
  - name: Gateway
    description: Endpoints that gateways call with their credential as a bearer token. With `--dev`, an admin token also works.
  - name: Operations
  - name: Clients
  - name: Agents
    description: Clients that act for people. Each has an owner, a purpose and an end, and can be stopped with everything that it started.
  - name: Users
  - name: Directories
    description: LDAP directories and Kerberos realms that provide users for a tenant.
  - name: SCIM sources
    description: Systems that provision users and groups, and their tokens.
  - name: SCIM
    description: SCIM 2.0 (RFC 7644). `/scim/v2/Schemas` describes the attributes.
  - name: Tokens
  - name: Gateways
  - name: Keys
  - name: Subscriptions
    description: Who may call an API.
  - name: Plans
    description: How much a subscriber may call an API, and how much it has.
  - name: Scopes
    description: Registered scopes, and the roles and groups that grant them to users.
  - name: APIs
    description: The APIs that gateways protect, and the key managers whose tokens each API accepts.
  - name: Bin
    description: Deleted applications, clients, users, APIs, key managers and identity providers, which can be undeleted.
  - name: Identity providers
    description: External servers where users sign in, and SAML applications whose users sign in at Keyraft.
  - name: Trusted issuers
    description: External issuers whose assertions about subjects a tenant trusts.
  - name: Cross-app access
    description: Rules that say which clients and users may get an ID-JAG for another authorization server.
  - name: Webhooks
    description: Receivers to which the events of a tenant's audit log are posted.
  - name: Configuration files
    description: The records that say which folder of `keyraft apply` manages an object.
  - name: Key managers
    description: Built-in and third-party authorization servers whose tokens a tenant accepts, and their types.
  - name: Applications
    description: Applications and their keys at key managers. Developers call these endpoints with a token that has the scope `keyraft:applications`. Their writes have an hourly limit, above which they get 429. Revocations and deletions count apart, and so do new API keys.
  - name: Tenants
  - name: Audit
    description: A tamper-evident log of changes, with the author and source address of each change.
  - name: Cluster
paths:
  /admin/v1/apis: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis'}
  /admin/v1/api-imports: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1api-imports'}
  /admin/v1/apis/{id}/versions: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}~1versions'}
  /admin/v1/apis/{id}/confirmation: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}~1confirmation'}
  /admin/v1/apis/{id}/document: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}~1document'}
  /admin/v1/apis/{id}/draft: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}~1draft'}
  /admin/v1/apis/{id}: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}'}
  /admin/v1/apis/{id}/undelete: {$ref: 'openapi/apis.yaml#/paths/~1admin~1v1~1apis~1{id}~1undelete'}
  /devportal/v1/apis: {$ref: 'openapi/apis.yaml#/paths/~1devportal~1v1~1apis'}
  /devportal/v1/apis/{id}: {$ref: 'openapi/apis.yaml#/paths/~1devportal~1v1~1apis~1{id}'}
  /devportal/v1/apis/{id}/document: {$ref: 'openapi/apis.yaml#/paths/~1devportal~1v1~1apis~1{id}~1document'}

  /admin/v1/bin: {$ref: 'openapi/applications.yaml#/paths/~1admin~1v1~1bin'}
  /admin/v1/bin/{id}: {$ref: 'openapi/applications.yaml#/paths/~1admin~1v1~1bin~1{id}'}
  /devportal/v1/bin: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1bin'}
  /devportal/v1/bin/{id}: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1bin~1{id}'}
  /devportal/v1/applications: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications'}
  /devportal/v1/applications/{id}: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}'}
  /devportal/v1/applications/{id}/undelete: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1undelete'}
  /devportal/v1/applications/{id}/accept: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1accept'}
  /devportal/v1/applications/{id}/key-managers: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1key-managers'}
  /devportal/v1/applications/{id}/keys: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys'}
  /devportal/v1/applications/{id}/keys/preview: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1preview'}
  /devportal/v1/applications/{id}/map-keys: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1map-keys'}
  /devportal/v1/applications/{id}/keys/{key}: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}'}
  /devportal/v1/applications/{id}/keys/{key}/regenerate-secret: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1regenerate-secret'}
  /devportal/v1/applications/{id}/keys/{key}/revoke: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1revoke'}
  /devportal/v1/applications/{id}/keys/{key}/prepare: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1prepare'}
  /devportal/v1/applications/{id}/keys/{key}/clean-up: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1clean-up'}
  /devportal/v1/applications/{id}/keys/{key}/token: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1token'}
  /devportal/v1/applications/{id}/keys/{key}/end-leaked-secret: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1end-leaked-secret'}
  /devportal/v1/applications/{id}/keys/{key}/secrets: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1secrets'}
  /devportal/v1/applications/{id}/keys/{key}/secrets/{secret}: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1keys~1{key}~1secrets~1{secret}'}
  /devportal/v1/applications/{id}/apis: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1apis'}
  /devportal/v1/applications/{id}/api-keys: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1api-keys'}
  /devportal/v1/applications/{id}/api-keys/{key}: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1api-keys~1{key}'}
  /devportal/v1/applications/{id}/api-keys/{key}/regenerate: {$ref: 'openapi/applications.yaml#/paths/~1devportal~1v1~1applications~1{id}~1api-keys~1{key}~1regenerate'}
  /admin/v1/api-keys: {$ref: 'openapi/applications.yaml#/paths/~1admin~1v1~1api-keys'}

  /admin/v1/dry-runs: {$ref: 'openapi/apply.yaml#/paths/~1admin~1v1~1dry-runs'}
  /admin/v1/dry-runs/{id}: {$ref: 'openapi/apply.yaml#/paths/~1admin~1v1~1dry-runs~1{id}'}
  /admin/v1/dry-runs/{id}/access-changes: {$ref: 'openapi/apply.yaml#/paths/~1admin~1v1~1dry-runs~1{id}~1access-changes'}
  /admin/v1/ownerships: {$ref: 'openapi/apply.yaml#/paths/~1admin~1v1~1ownerships'}
  /admin/v1/ownerships/{id}: {$ref: 'openapi/apply.yaml#/paths/~1admin~1v1~1ownerships~1{id}'}

  /admin/v1/audit: {$ref: 'openapi/audit.yaml#/paths/~1admin~1v1~1audit'}
  /admin/v1/audit/export: {$ref: 'openapi/audit.yaml#/paths/~1admin~1v1~1audit~1export'}
  /admin/v1/audit/feed: {$ref: 'openapi/audit.yaml#/paths/~1admin~1v1~1audit~1feed'}
  /admin/v1/cluster/audit/feed: {$ref: 'openapi/audit.yaml#/paths/~1admin~1v1~1cluster~1audit~1feed'}

  /oauth2/register: {$ref: 'openapi/clients.yaml#/paths/~1oauth2~1register'}
  /oauth2/register/{client_id}: {$ref: 'openapi/clients.yaml#/paths/~1oauth2~1register~1{client_id}'}
  /admin/v1/agents: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1agents'}
  /admin/v1/agents/{id}: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1agents~1{id}'}
  /admin/v1/agents/{id}/tree: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1agents~1{id}~1tree'}
  /admin/v1/agents/{id}/stop: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1agents~1{id}~1stop'}
  /admin/v1/agents/{id}/resume: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1agents~1{id}~1resume'}
  /admin/v1/stops: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1stops'}
  /oauth2/agents: {$ref: 'openapi/clients.yaml#/paths/~1oauth2~1agents'}
  /oauth2/agents/stop: {$ref: 'openapi/clients.yaml#/paths/~1oauth2~1agents~1stop'}
  /admin/v1/clients: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients'}
  /admin/v1/clients/{id}: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}'}
  /admin/v1/clients/{id}/undelete: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1undelete'}
  /admin/v1/registrations/preview: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1registrations~1preview'}
  /admin/v1/clients/{id}/token-preview: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1token-preview'}
  /admin/v1/clients/{id}/test-token: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1test-token'}
  /admin/v1/clients/{id}/preview: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1preview'}
  /admin/v1/refusals: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1refusals'}
  /admin/v1/clients/{id}/usage: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1usage'}
  /admin/v1/clients/{id}/end-leaked-secret: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1end-leaked-secret'}
  /admin/v1/clients/{id}/secret: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1clients~1{id}~1secret'}
  /admin/v1/initial-access-tokens: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1initial-access-tokens'}
  /admin/v1/initial-access-tokens/{id}: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1initial-access-tokens~1{id}'}
  /admin/v1/registration-policy: {$ref: 'openapi/clients.yaml#/paths/~1admin~1v1~1registration-policy'}

  /livez: {$ref: 'openapi/cluster.yaml#/paths/~1livez'}
  /readyz: {$ref: 'openapi/cluster.yaml#/paths/~1readyz'}
  /cluster/v1/port: {$ref: 'openapi/cluster.yaml#/paths/~1cluster~1v1~1port'}
  /cluster/v1/peers: {$ref: 'openapi/cluster.yaml#/paths/~1cluster~1v1~1peers'}
  /metrics: {$ref: 'openapi/cluster.yaml#/paths/~1metrics'}
  /admin/v1/cluster/test-mail: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1test-mail'}
  /admin/v1/cluster/status: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1status'}
  /admin/v1/cluster/metrics: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1metrics'}
  /admin/v1/cluster/passes: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1passes'}
  /admin/v1/cluster/watch: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1watch'}
  /admin/v1/cluster/members: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1members'}
  /admin/v1/cluster/members/{id}: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1members~1{id}'}
  /admin/v1/cluster/members/{id}/promote: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1members~1{id}~1promote'}
  /admin/v1/cluster/transfer-leader: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1transfer-leader'}
  /admin/v1/cluster/reset-clock: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1reset-clock'}
  /admin/v1/cluster/resume: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1resume'}
  /admin/v1/cluster/issuer: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1issuer'}
  /admin/v1/cluster/join-tokens: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1join-tokens'}
  /admin/v1/cluster/checksum: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1checksum'}
  /admin/v1/cluster/keys: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1keys'}
  /admin/v1/cluster/keys/{name}/rotate: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1keys~1{name}~1rotate'}
  /admin/v1/cluster/sealing-keys: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1sealing-keys'}
  /admin/v1/cluster/sealing-keys/reseal: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1sealing-keys~1reseal'}
  /admin/v1/cluster/gossip-keys/rotate: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1gossip-keys~1rotate'}
  /admin/v1/cluster/expiring: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1expiring'}
  /admin/v1/cluster/log-level: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1log-level'}
  /admin/v1/cluster/backups: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1backups'}
  /admin/v1/cluster/snapshot: {$ref: 'openapi/cluster.yaml#/paths/~1admin~1v1~1cluster~1snapshot'}

  /admin/v1/cross-app-rules: {$ref: 'openapi/cross-app.yaml#/paths/~1admin~1v1~1cross-app-rules'}
  /admin/v1/cross-app-rules/{id}: {$ref: 'openapi/cross-app.yaml#/paths/~1admin~1v1~1cross-app-rules~1{id}'}

  /admin/v1/user-stores: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1user-stores'}
  /admin/v1/user-stores/{id}: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1user-stores~1{id}'}
  /admin/v1/user-stores/{id}/check: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1user-stores~1{id}~1check'}
  /admin/v1/kerberos-realms: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1kerberos-realms'}
  /admin/v1/kerberos-realms/{id}: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1kerberos-realms~1{id}'}
  /admin/v1/kerberos-realms/{id}/check: {$ref: 'openapi/directories.yaml#/paths/~1admin~1v1~1kerberos-realms~1{id}~1check'}

  /gateway/v1/feed: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1feed'}
  /gateway/v1/feed/former: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1feed~1former'}
  /gateway/v1/revocations: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1revocations'}
  /gateway/v1/events: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1events'}
  /gateway/v1/revocations/snapshot: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1revocations~1snapshot'}
  /gateway/v1/jwks: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1jwks'}
  /gateway/v1/instances: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1instances'}
  /gateway/v1/members: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1members'}
  /gateway/v1/key-managers: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1key-managers'}
  /gateway/v1/apis: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1apis'}
  /gateway/v1/introspect: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1introspect'}
  /gateway/v1/names: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1names'}
  /gateway/v1/counts: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1counts'}
  /gateway/v1/usage: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1usage'}
  /gateway/v1/refusals: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1refusals'}
  /gateway/v1/key-managers/refresh: {$ref: 'openapi/gateways.yaml#/paths/~1gateway~1v1~1key-managers~1refresh'}
  /admin/v1/gateways: {$ref: 'openapi/gateways.yaml#/paths/~1admin~1v1~1gateways'}
  /admin/v1/gateways/{id}: {$ref: 'openapi/gateways.yaml#/paths/~1admin~1v1~1gateways~1{id}'}
  /admin/v1/gateways/{id}/instances/{instance}: {$ref: 'openapi/gateways.yaml#/paths/~1admin~1v1~1gateways~1{id}~1instances~1{instance}'}

  /admin/v1/identity-providers: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1identity-providers'}
  /admin/v1/identity-providers/{id}: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1identity-providers~1{id}'}
  /admin/v1/identity-providers/{id}/undelete: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1identity-providers~1{id}~1undelete'}
  /admin/v1/identity-providers/{id}/signals: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1identity-providers~1{id}~1signals'}
  /admin/v1/identity-providers/{id}/check: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1identity-providers~1{id}~1check'}
  /admin/v1/service-providers: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1service-providers'}
  /admin/v1/service-providers/{id}: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1service-providers~1{id}'}
  /admin/v1/service-providers/{id}/check: {$ref: 'openapi/identity-providers.yaml#/paths/~1admin~1v1~1service-providers~1{id}~1check'}

  /admin/v1/key-managers: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers'}
  /admin/v1/key-managers/{id}: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}'}
  /admin/v1/key-managers/{id}/undelete: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1undelete'}
  /admin/v1/key-managers/{id}/usage: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1usage'}
  /admin/v1/key-managers/{id}/scopes: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1scopes'}
  /admin/v1/key-managers/discover: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1discover'}
  /admin/v1/key-managers/{id}/discovery: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1discovery'}
  /admin/v1/key-managers/{id}/signals: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1signals'}
  /admin/v1/key-managers/{id}/check: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1check'}
  /admin/v1/key-managers/{id}/check/sign-in: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1check~1sign-in'}
  /admin/v1/key-managers/{id}/notify-credential: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1notify-credential'}
  /admin/v1/key-managers/{id}/permissions/preview: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1permissions~1preview'}
  /admin/v1/claims/preview: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1claims~1preview'}
  /admin/v1/connectors: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1connectors'}
  /admin/v1/pending-changes: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1pending-changes'}
  /admin/v1/pending-changes/{id}/{key}: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1pending-changes~1{id}~1{key}'}
  /admin/v1/pending-changes/{id}/{key}/retry: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1pending-changes~1{id}~1{key}~1retry'}
  /admin/v1/key-managers/{id}/reconcile: {$ref: 'openapi/key-managers.yaml#/paths/~1admin~1v1~1key-managers~1{id}~1reconcile'}

  /admin/v1/keys: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1keys'}
  /admin/v1/keys/rotate: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1keys~1rotate'}
  /admin/v1/signers: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1signers'}
  /admin/v1/saml-keys: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1saml-keys'}
  /admin/v1/saml-keys/rotate: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1saml-keys~1rotate'}
  /admin/v1/expiring: {$ref: 'openapi/keys.yaml#/paths/~1admin~1v1~1expiring'}

  /device: {$ref: 'openapi/login.yaml#/paths/~1device'}
  /device/{provider}: {$ref: 'openapi/login.yaml#/paths/~1device~1{provider}'}
  /oauth2/device: {$ref: 'openapi/login.yaml#/paths/~1oauth2~1device'}
  /requests: {$ref: 'openapi/login.yaml#/paths/~1requests'}
  /oauth2/authorize: {$ref: 'openapi/login.yaml#/paths/~1oauth2~1authorize'}
  /login/provider: {$ref: 'openapi/login.yaml#/paths/~1login~1provider'}
  /login/callback/{provider}: {$ref: 'openapi/login.yaml#/paths/~1login~1callback~1{provider}'}
  /login/ended/{provider}: {$ref: 'openapi/login.yaml#/paths/~1login~1ended~1{provider}'}
  /signals/key-managers/{name}/logout: {$ref: 'openapi/login.yaml#/paths/~1signals~1key-managers~1{name}~1logout'}
  /signals/key-managers/{name}/events: {$ref: 'openapi/login.yaml#/paths/~1signals~1key-managers~1{name}~1events'}
  /signals/identity-providers/{name}/events: {$ref: 'openapi/login.yaml#/paths/~1signals~1identity-providers~1{name}~1events'}
  /login/left: {$ref: 'openapi/login.yaml#/paths/~1login~1left'}
  /account/connect: {$ref: 'openapi/login.yaml#/paths/~1account~1connect'}
  /saml/metadata: {$ref: 'openapi/login.yaml#/paths/~1saml~1metadata'}
  /saml/acs: {$ref: 'openapi/login.yaml#/paths/~1saml~1acs'}
  /saml/sso: {$ref: 'openapi/login.yaml#/paths/~1saml~1sso'}
  /saml/continue: {$ref: 'openapi/login.yaml#/paths/~1saml~1continue'}
  /saml/slo: {$ref: 'openapi/login.yaml#/paths/~1saml~1slo'}
  /login: {$ref: 'openapi/login.yaml#/paths/~1login'}
  /login/password: {$ref: 'openapi/login.yaml#/paths/~1login~1password'}
  /login/negotiate: {$ref: 'openapi/login.yaml#/paths/~1login~1negotiate'}
  /continue: {$ref: 'openapi/login.yaml#/paths/~1continue'}
  /reset: {$ref: 'openapi/login.yaml#/paths/~1reset'}
  /consent: {$ref: 'openapi/login.yaml#/paths/~1consent'}
  /passkey: {$ref: 'openapi/login.yaml#/paths/~1passkey'}
  /factor: {$ref: 'openapi/login.yaml#/paths/~1factor'}
  /factor/setup: {$ref: 'openapi/login.yaml#/paths/~1factor~1setup'}
  /account: {$ref: 'openapi/login.yaml#/paths/~1account'}
  /account/sessions: {$ref: 'openapi/login.yaml#/paths/~1account~1sessions'}
  /account/consents: {$ref: 'openapi/login.yaml#/paths/~1account~1consents'}
  /account/authenticator: {$ref: 'openapi/login.yaml#/paths/~1account~1authenticator'}
  /account/passkey: {$ref: 'openapi/login.yaml#/paths/~1account~1passkey'}
  /account/recovery: {$ref: 'openapi/login.yaml#/paths/~1account~1recovery'}
  /account/remove: {$ref: 'openapi/login.yaml#/paths/~1account~1remove'}
  /forgot: {$ref: 'openapi/login.yaml#/paths/~1forgot'}
  /sign-up: {$ref: 'openapi/login.yaml#/paths/~1sign-up'}
  /sign-up/account: {$ref: 'openapi/login.yaml#/paths/~1sign-up~1account'}
  /account/email: {$ref: 'openapi/login.yaml#/paths/~1account~1email'}
  /account/verify: {$ref: 'openapi/login.yaml#/paths/~1account~1verify'}
  /account/password: {$ref: 'openapi/login.yaml#/paths/~1account~1password'}
  /oauth2/logout: {$ref: 'openapi/login.yaml#/paths/~1oauth2~1logout'}
  /oidc/logout: {$ref: 'openapi/login.yaml#/paths/~1oidc~1logout'}
  /assets/{name}: {$ref: 'openapi/login.yaml#/paths/~1assets~1{name}'}
  /oauth2/check_session: {$ref: 'openapi/login.yaml#/paths/~1oauth2~1check_session'}
  /branding.css: {$ref: 'openapi/login.yaml#/paths/~1branding.css'}
  /branding.svg: {$ref: 'openapi/login.yaml#/paths/~1branding.svg'}
  /account/agents: {$ref: 'openapi/login.yaml#/paths/~1account~1agents'}

  /oauth2/token: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1token'}
  /token: {$ref: 'openapi/oauth.yaml#/paths/~1token'}
  /oauth2/introspect: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1introspect'}
  /oauth2/revoke: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1revoke'}
  /revoke: {$ref: 'openapi/oauth.yaml#/paths/~1revoke'}
  /oauth2/par: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1par'}
  /oauth2/device_authorization: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1device_authorization'}
  /oauth2/device_authorize: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1device_authorize'}
  /oauth2/bc-authorize: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1bc-authorize'}
  /oauth2/userinfo: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1userinfo'}
  /oauth2/jwks: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1jwks'}
  /.well-known/jwks.json: {$ref: 'openapi/oauth.yaml#/paths/~1.well-known~1jwks.json'}
  /.well-known/oauth-authorization-server: {$ref: 'openapi/oauth.yaml#/paths/~1.well-known~1oauth-authorization-server'}
  /.well-known/oauth-authorization-server/t/{tenant}: {$ref: 'openapi/oauth.yaml#/paths/~1.well-known~1oauth-authorization-server~1t~1{tenant}'}
  /.well-known/openid-configuration: {$ref: 'openapi/oauth.yaml#/paths/~1.well-known~1openid-configuration'}
  /.well-known/openid-configuration/t/{tenant}: {$ref: 'openapi/oauth.yaml#/paths/~1.well-known~1openid-configuration~1t~1{tenant}'}
  /oauth2/token/.well-known/openid-configuration: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1token~1.well-known~1openid-configuration'}
  /oauth2/oidcdiscovery/.well-known/openid-configuration: {$ref: 'openapi/oauth.yaml#/paths/~1oauth2~1oidcdiscovery~1.well-known~1openid-configuration'}

  /admin/v1/plans: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1plans'}
  /admin/v1/plans/{id}: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1plans~1{id}'}
  /admin/v1/subscriptions/{id}/reset: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1subscriptions~1{id}~1reset'}
  /admin/v1/subscriptions/{id}/usage: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1subscriptions~1{id}~1usage'}
  /admin/v1/apis/{id}/usage: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1apis~1{id}~1usage'}
  /admin/v1/usage: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1usage'}
  /admin/v1/usage/deleted-apis: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1usage~1deleted-apis'}
  /devportal/v1/applications/{id}/open-api-usage: {$ref: 'openapi/plans.yaml#/paths/~1devportal~1v1~1applications~1{id}~1open-api-usage'}
  /admin/v1/apis/{id}/access: {$ref: 'openapi/subscriptions.yaml#/paths/~1admin~1v1~1apis~1{id}~1access'}
  /admin/v1/apis/{id}/statement: {$ref: 'openapi/plans.yaml#/paths/~1admin~1v1~1apis~1{id}~1statement'}

  /: {$ref: 'openapi/portal.yaml#/paths/~1'}
  /portal: {$ref: 'openapi/portal.yaml#/paths/~1portal'}
  /portal/{a}: {$ref: 'openapi/portal.yaml#/paths/~1portal~1{a}'}
  /portal/{a}/{b}: {$ref: 'openapi/portal.yaml#/paths/~1portal~1{a}~1{b}'}
  /portal/{a}/{b}/{c}: {$ref: 'openapi/portal.yaml#/paths/~1portal~1{a}~1{b}~1{c}'}
  /portal/{a}/{b}/{c}/{d}: {$ref: 'openapi/portal.yaml#/paths/~1portal~1{a}~1{b}~1{c}~1{d}'}
  /portal/assets/{build}/{name}: {$ref: 'openapi/portal.yaml#/paths/~1portal~1assets~1{build}~1{name}'}
  /openapi.json: {$ref: 'openapi/portal.yaml#/paths/~1openapi.json'}
  /portal/login: {$ref: 'openapi/portal.yaml#/paths/~1portal~1login'}
  /portal/cli-login: {$ref: 'openapi/portal.yaml#/paths/~1portal~1cli-login'}
  /portal/callback: {$ref: 'openapi/portal.yaml#/paths/~1portal~1callback'}
  /portal/session: {$ref: 'openapi/portal.yaml#/paths/~1portal~1session'}
  /portal/session/token: {$ref: 'openapi/portal.yaml#/paths/~1portal~1session~1token'}
  /portal/session/end: {$ref: 'openapi/portal.yaml#/paths/~1portal~1session~1end'}

  /admin/v1/revocations: {$ref: 'openapi/revocations.yaml#/paths/~1admin~1v1~1revocations'}
  /admin/v1/receipt: {$ref: 'openapi/revocations.yaml#/paths/~1admin~1v1~1receipt'}
  /admin/v1/revocations/preview: {$ref: 'openapi/revocations.yaml#/paths/~1admin~1v1~1revocations~1preview'}
  /admin/v1/explain: {$ref: 'openapi/revocations.yaml#/paths/~1admin~1v1~1explain'}

  /admin/v1/scim-sources: {$ref: 'openapi/scim.yaml#/paths/~1admin~1v1~1scim-sources'}
  /admin/v1/scim-sources/{id}: {$ref: 'openapi/scim.yaml#/paths/~1admin~1v1~1scim-sources~1{id}'}
  /admin/v1/scim-sources/{id}/unjoined: {$ref: 'openapi/scim.yaml#/paths/~1admin~1v1~1scim-sources~1{id}~1unjoined'}
  /admin/v1/scim-sources/{id}/disable-unjoined: {$ref: 'openapi/scim.yaml#/paths/~1admin~1v1~1scim-sources~1{id}~1disable-unjoined'}
  /admin/v1/scim-sources/{id}/token: {$ref: 'openapi/scim.yaml#/paths/~1admin~1v1~1scim-sources~1{id}~1token'}
  /scim/v2/ServiceProviderConfig: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1ServiceProviderConfig'}
  /scim/v2/ResourceTypes: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1ResourceTypes'}
  /scim/v2/ResourceTypes/{id}: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1ResourceTypes~1{id}'}
  /scim/v2/Schemas: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Schemas'}
  /scim/v2/Schemas/{id}: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Schemas~1{id}'}
  /scim/v2/.search: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1.search'}
  /scim/v2/Bulk: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Bulk'}
  /scim/v2/Me: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Me'}
  /scim/v2/Users: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Users'}
  /scim/v2/Users/.search: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Users~1.search'}
  /scim/v2/Users/{id}: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Users~1{id}'}
  /scim/v2/Groups: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Groups'}
  /scim/v2/Groups/.search: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Groups~1.search'}
  /scim/v2/Groups/{id}: {$ref: 'openapi/scim.yaml#/paths/~1scim~1v2~1Groups~1{id}'}

  /admin/v1/scopes: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1scopes'}
  /admin/v1/scopes/{id}: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1scopes~1{id}'}
  /admin/v1/scopes/{id}/usage: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1scopes~1{id}~1usage'}
  /admin/v1/roles: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1roles'}
  /admin/v1/roles/{id}: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1roles~1{id}'}
  /admin/v1/groups: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1groups'}
  /admin/v1/groups/{id}: {$ref: 'openapi/scopes.yaml#/paths/~1admin~1v1~1groups~1{id}'}

  /admin/v1/subscriptions: {$ref: 'openapi/subscriptions.yaml#/paths/~1admin~1v1~1subscriptions'}
  /admin/v1/subscriptions/{id}: {$ref: 'openapi/subscriptions.yaml#/paths/~1admin~1v1~1subscriptions~1{id}'}
  /admin/v1/subscriptions/{id}/approve: {$ref: 'openapi/subscriptions.yaml#/paths/~1admin~1v1~1subscriptions~1{id}~1approve'}
  /admin/v1/subscriptions/{id}/unblock: {$ref: 'openapi/subscriptions.yaml#/paths/~1admin~1v1~1subscriptions~1{id}~1unblock'}
  /devportal/v1/subscriptions: {$ref: 'openapi/subscriptions.yaml#/paths/~1devportal~1v1~1subscriptions'}
  /devportal/v1/subscriptions/{id}/usage: {$ref: 'openapi/subscriptions.yaml#/paths/~1devportal~1v1~1subscriptions~1{id}~1usage'}
  /devportal/v1/subscriptions/{id}: {$ref: 'openapi/subscriptions.yaml#/paths/~1devportal~1v1~1subscriptions~1{id}'}

  /admin/v1/traffic: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1traffic'}
  /admin/v1/admin-tokens: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1admin-tokens'}
  /admin/v1/admin-tokens/{token}: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1admin-tokens~1{token}'}
  /admin/v1/tenants: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants'}
  /admin/v1/tenants/{id}: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants~1{id}'}
  /admin/v1/tenants/{id}/suspend: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants~1{id}~1suspend'}
  /admin/v1/tenants/{id}/resume: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants~1{id}~1resume'}
  /admin/v1/tenants/{id}/admin-tokens: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants~1{id}~1admin-tokens'}
  /admin/v1/tenants/{id}/admin-tokens/{token}: {$ref: 'openapi/tenants.yaml#/paths/~1admin~1v1~1tenants~1{id}~1admin-tokens~1{token}'}

  /admin/v1/trusted-issuers/{id}/subjects: {$ref: 'openapi/trusted-issuers.yaml#/paths/~1admin~1v1~1trusted-issuers~1{id}~1subjects'}
  /admin/v1/trusted-issuers/{id}/check: {$ref: 'openapi/trusted-issuers.yaml#/paths/~1admin~1v1~1trusted-issuers~1{id}~1check'}
  /admin/v1/trusted-issuers: {$ref: 'openapi/trusted-issuers.yaml#/paths/~1admin~1v1~1trusted-issuers'}
  /admin/v1/trusted-issuers/{id}: {$ref: 'openapi/trusted-issuers.yaml#/paths/~1admin~1v1~1trusted-issuers~1{id}'}

  /admin/v1/users: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users'}
  /admin/v1/users/{id}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}'}
  /admin/v1/users/{id}/undelete: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1undelete'}
  /admin/v1/users/{id}/password: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1password'}
  /admin/v1/users/{id}/links: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1links'}
  /admin/v1/mail: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1mail'}
  /admin/v1/users/{id}/mail: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1mail'}
  /admin/v1/users/{id}/reset-link: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1reset-link'}
  /admin/v1/users/{id}/logins: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1logins'}
  /admin/v1/users/{id}/lockout: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1lockout'}
  /admin/v1/lockouts/{id}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1lockouts~1{id}'}
  /admin/v1/users/{id}/sessions: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1sessions'}
  /admin/v1/users/{id}/sessions/{sid}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1sessions~1{sid}'}
  /admin/v1/users/{id}/grants: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1grants'}
  /admin/v1/users/{id}/grants/{grant}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1grants~1{grant}'}
  /admin/v1/users/{id}/consents: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1consents'}
  /admin/v1/users/{id}/consents/{client}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1consents~1{client}'}
  /admin/v1/users/{id}/credentials: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1credentials'}
  /admin/v1/users/{id}/credentials/{credential}: {$ref: 'openapi/users.yaml#/paths/~1admin~1v1~1users~1{id}~1credentials~1{credential}'}

  /admin/v1/webhooks: {$ref: 'openapi/webhooks.yaml#/paths/~1admin~1v1~1webhooks'}
  /admin/v1/webhooks/{id}: {$ref: 'openapi/webhooks.yaml#/paths/~1admin~1v1~1webhooks~1{id}'}
  /admin/v1/webhooks/{id}/secret: {$ref: 'openapi/webhooks.yaml#/paths/~1admin~1v1~1webhooks~1{id}~1secret'}
  /admin/v1/webhooks/{id}/replay: {$ref: 'openapi/webhooks.yaml#/paths/~1admin~1v1~1webhooks~1{id}~1replay'}
  /admin/v1/webhooks/{id}/test: {$ref: 'openapi/webhooks.yaml#/paths/~1admin~1v1~1webhooks~1{id}~1test'}

  /api/identity/oauth2/dcr/v1.1/register: {$ref: 'openapi/wso2.yaml#/paths/~1api~1identity~1oauth2~1dcr~1v1.1~1register'}
  /api/identity/oauth2/dcr/v1.1/register/{client_id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1identity~1oauth2~1dcr~1v1.1~1register~1{client_id}'}
  /client-registration/v0.17/register: {$ref: 'openapi/wso2.yaml#/paths/~1client-registration~1v0.17~1register'}
  /internal/data/v1/keymanagers: {$ref: 'openapi/wso2.yaml#/paths/~1internal~1data~1v1~1keymanagers'}
  /internal/data/v1/revokedjwt: {$ref: 'openapi/wso2.yaml#/paths/~1internal~1data~1v1~1revokedjwt'}
  /internal/data/v1/apis: {$ref: 'openapi/wso2.yaml#/paths/~1internal~1data~1v1~1apis'}
  /internal/data/v1/scopes: {$ref: 'openapi/wso2.yaml#/paths/~1internal~1data~1v1~1scopes'}
  /internal/data/v1/notify: {$ref: 'openapi/wso2.yaml#/paths/~1internal~1data~1v1~1notify'}
  /api/am/devportal/v3/applications: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications'}
  /api/am/devportal/v3/applications/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}'}
  /api/am/devportal/v3/apis: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1apis'}
  /api/am/devportal/v3/apis/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1apis~1{id}'}
  /api/am/publisher/v4/apis: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1publisher~1v4~1apis'}
  /api/am/publisher/v4/search: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1publisher~1v4~1search'}
  /api/am/publisher/v4/apis/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1publisher~1v4~1apis~1{id}'}
  /api/am/devportal/v3/key-managers: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1key-managers'}
  /api/am/devportal/v3/throttling-policies/application: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1throttling-policies~1application'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/generate: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1api-keys~1{key}~1generate'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/revoke: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1api-keys~1{key}~1revoke'}
  /services/Version: {$ref: 'openapi/wso2.yaml#/paths/~1services~1Version'}
  /api/am/devportal/v3/subscriptions: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1subscriptions'}
  /api/am/devportal/v3/subscriptions/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1subscriptions~1{id}'}
  /api/am/devportal/v3/applications/{id}/generate-keys: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1generate-keys'}
  /api/am/devportal/v3/applications/{id}/map-keys: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1map-keys'}
  /api/am/devportal/v3/applications/{id}/oauth-keys: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/regenerate-secret: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1regenerate-secret'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/clean-up: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1clean-up'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-token: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1generate-token'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/secrets: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1secrets'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-secret: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1generate-secret'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/revoke-secret: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1devportal~1v3~1applications~1{id}~1oauth-keys~1{key}~1revoke-secret'}
  /keymanager-operations/dcr/register: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1dcr~1register'}
  /keymanager-operations/dcr/register/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1dcr~1register~1{id}'}
  /keymanager-operations/dcr/register/{id}/regenerate-consumer-secret: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1dcr~1register~1{id}~1regenerate-consumer-secret'}
  /keymanager-operations/dcr/register/{id}/change-owner: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1dcr~1register~1{id}~1change-owner'}
  /keymanager-operations/user-info/claims: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1user-info~1claims'}
  /keymanager-operations/user-info/claims/generate: {$ref: 'openapi/wso2.yaml#/paths/~1keymanager-operations~1user-info~1claims~1generate'}
  /api/identity/oauth2/v1.0/scopes: {$ref: 'openapi/wso2.yaml#/paths/~1api~1identity~1oauth2~1v1.0~1scopes'}
  /api/identity/oauth2/v1.0/scopes/name/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1identity~1oauth2~1v1.0~1scopes~1name~1{id}'}
  /api/am/admin/v4/key-managers: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1admin~1v4~1key-managers'}
  /api/am/admin/v4/key-managers/{id}: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1admin~1v4~1key-managers~1{id}'}
  /api/am/admin/v4/key-managers/discover: {$ref: 'openapi/wso2.yaml#/paths/~1api~1am~1admin~1v4~1key-managers~1discover'}
components:
  securitySchemes:
    clientBasic:
      type: http
      scheme: basic
      description: client_secret_basic. Form-encode the client ID and secret first (RFC 6749 §2.3.1).
    scimToken:
      type: http
      scheme: bearer
      description: The token from `POST /admin/v1/scim-sources/{id}/token`.
    initialAccessToken:
      type: http
      scheme: bearer
      description: The token from `POST /admin/v1/initial-access-tokens`.
    userAndToken:
      type: http
      scheme: basic
      description: For WSO2 clients. Use any user name. The password is the initial access token or the registration access token.
    userAndAdmin:
      type: http
      scheme: basic
      description: For WSO2 API Manager and its scripts. Use any user name. The password is an admin token.
    userAndGateway:
      type: http
      scheme: basic
      description: For WSO2 API Manager gateways. Use any user name. The password is the gateway's credential.
    userAndNotifier:
      type: http
      scheme: basic
      description: For WSO2 notifiers. Use any user name. The password is the key manager's credential.
    notifyCredential:
      type: http
      scheme: bearer
      description: The credential from `POST /admin/v1/key-managers/{id}/notify-credential`.
    registrationAccessToken:
      type: http
      scheme: bearer
      description: The `registration_access_token` of the client's own registration.
    accessToken:
      type: http
      scheme: bearer
      description: An access token issued by this server. Send a DPoP-bound token with the DPoP scheme and a proof.
    gatewayCredential:
      type: http
      scheme: bearer
      description: The credential from `POST /admin/v1/gateways`. A gateway that was registered with a certificate presents the certificate instead.
    developer:
      type: http
      scheme: bearer
      description: A user's access token with the scope `keyraft:applications`, or any token that the admin API accepts.
    adminToken:
      type: http
      scheme: bearer
      description: An admin token, or an access token with the scope `keyraft:admin` and this server as its audience. Such an access token is valid only for its own tenant's paths. A bound token also requires its DPoP proof or client certificate. The scope `keyraft:apis` is enough for paths under `/admin/v1/apis`, for `/admin/v1/explain`, and for listing scopes and key managers. A read-only admin token, or the scope `keyraft:read`, is enough for every GET but the snapshot, for the previews, for `/admin/v1/explain` and for dry runs. An admin token that only revokes, or a client's own token with `keyraft:revoke`, is enough to revoke a person by `subject`, and for `/admin/v1/receipt`. In the admin API, the scope `keyraft:cluster` gives the same rights as a cluster admin token. To make changes with that scope, the user must have signed in within the last 15 minutes.
  # Other components join the document when something refers to them. An event stream cannot refer to its events.
  schemas:
    ClusterMetrics: {$ref: 'openapi/cluster.yaml#/components/schemas/ClusterMetrics'}
