# What several areas share.

# The headers that the responses below have in common.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: '#/components/headers/RequestId'}
    Cache-Control: {$ref: '#/components/headers/NoStore'}
# Properties that records of several areas have.
x-properties:
  read-only: {description: 'Read-only. An update may repeat the value that a GET returns'}
  generation: {type: integer, format: int64, description: The version number in the ETag}
  client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
  ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
  client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
components:
  parameters:
    UsageBy:
      name: by
      in: query
      description: The length of the intervals, in UTC. There are 48 hours, 90 days or 24 months.
      schema: {type: string, enum: [hour, day, month], default: hour}
    UsageKeyType:
      name: key_type
      in: query
      description: Only the calls with this key type. The default is both.
      schema: {type: string, enum: [PRODUCTION, SANDBOX]}
    ClientId: {name: client_id, in: path, required: true, schema: {type: string, minLength: 1}}
    KeyId: {name: key, in: path, required: true, schema: {type: string, minLength: 1}}
    Id: {name: id, in: path, required: true, schema: {type: string, minLength: 1}}
    RegistryName: {name: id, in: path, required: true, description: 'The name. If it cannot appear in a path, send `~` followed by the name in unpadded base64url. Examples are names with a slash, a percent sign or a leading `~`', schema: {type: string, minLength: 1}}
    Limit: {name: limit, in: query, description: Number of items per page. Defaults to 100. Values are clamped to the range 1 to 1000, schema: {type: integer}}
    Cursor: {name: cursor, in: query, description: '`next_cursor` from the previous page. It is valid for one hour', schema: {type: string}}
    Search: {name: search, in: query, description: 'Return only items whose ID or name contains this text, ignoring case. One request scans a few thousand rows, so a page may be short or empty. Continue with `next_cursor`', schema: {type: string}}
    Consistency: {name: consistency, in: query, description: 'With `stale`, the node reads its local state, which may be out of date', schema: {type: string, enum: [stale, linearizable]}}
    IdempotencyKey: {name: Idempotency-Key, in: header, description: 'A retry with the same key returns the first response, including any secret. The key is scoped to the tenant, caller, method and path without the query. Reusing it with a different body returns 422. Use a new key, such as a random UUID, for each request. Responses are not stored for node removals, node promotions, leadership transfers, gossip key rotations and restores.', schema: {type: string, minLength: 1, maxLength: 255, pattern: '^[!-~]+$'}}
    IfMatch: {name: If-Match, in: header, description: The ETag that the update is based on. The server returns 412 if the record has changed since then, schema: {type: string}}
    WaitGateways: {name: wait, in: query, description: 'With `gateways`, the server waits for gateway acknowledgements and returns a receipt', schema: {type: string, enum: [gateways]}}
    Timeout: {name: timeout, in: query, description: How long to wait for the receipt. Defaults to 5 s. The maximum is 60 s, schema: {type: string}}
    DryRun: {name: dry_run, in: query, description: 'With `true`, nothing changes. The request passes all checks on a copy of the state, and the answer is 200 with a `DryRunResult`: who would lose or gain an API, and what needs a yes', schema: {type: string, enum: ['true']}}
    ListAccessChanges: {name: access_changes, in: query, description: 'With `true`, the answer also has the member `access_changes` of a `DryRunResult`: who has lost or gained an API. A deletion then answers 200. The member is missing if the node could not find that out in time', schema: {type: string, enum: ['true', 'false']}}
    Force: {name: force, in: query, schema: {type: string, enum: ['true', 'false']}}
    BinEntry: {name: entry, in: query, description: 'The `entry` of the deleted record in the bin. By default, it is the last with this ID', schema: {type: string}}
    Purge: {name: purge, in: query, description: 'Erase the record in use instead of keeping it in the bin. If there is none, erase the only deleted one with this ID. To erase a deleted record and nothing else, delete its entry in the bin', schema: {type: boolean}}
    IgnoreBin: {name: ignore_bin, in: query, description: 'Add it although a deleted one in the bin has its issuer. Otherwise the answer is 409 with the code `in_bin`', schema: {type: boolean}}
    ConfirmLockout: {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing their own admin rights, schema: {type: boolean}}
    CutOffAccounts: {name: cut_off_accounts, in: query, description: "Confirms an update that may part the provider's users from their accounts. Without it, such an update gets 409 `cuts_off_accounts`", schema: {type: boolean}}
    GrantNewScopes: {name: grant_new_scopes, in: query, description: "Gives the scopes that the write brings to the API's approved subscribers, unless a subscription names its own. Without this they do not get them, and a write by which they would then lose a call gets 409 `new_scopes`", schema: {type: boolean}}
    WithholdNewScopes: {name: withhold_new_scopes, in: query, description: "Keeps the scopes that the write brings from the API's approved subscribers, even if they lose a call by that", schema: {type: boolean}}
    AskNewScopes: {name: ask_new_scopes, in: query, description: "Without one of the two answers, the write gets 409 `new_scopes` even if no subscriber would lose a call, but only lack a new scope", schema: {type: boolean}}
    DiscardDraft: {name: discard_draft, in: query, description: "Confirms that an administrator's write may discard the draft of the API's developer. Without it, such a write gets 409 `discards_draft`", schema: {type: boolean}}
  headers:
    Immutable: {required: true, schema: {type: string, pattern: '^public, max-age=[0-9]+, immutable$'}}
    PagePolicy: {description: Blocks content from other origins and forbids framing the page, required: true, schema: {type: string, pattern: "^default-src 'none';"}}
    RequestId: {required: true, description: "The caller's X-Request-Id if it has 1 to 64 letters, digits, dashes and underscores. Otherwise a new ID", schema: {type: string}}
    NoStore: {required: true, schema: {type: string, enum: [no-store]}}
    MaxAge: {required: true, schema: {type: string, pattern: '^public, max-age=[0-9]+$'}}
    AppliedIndex: {required: true, description: The response reflects all changes up to this Raft index, schema: {type: string, pattern: '^[0-9]+$'}}
    ETag: {required: true, schema: {type: string, pattern: '^"[0-9]+"$'}}
    Location: {required: true, schema: {type: string}}
    DPoPNonce: {description: 'The nonce for the next DPoP proof, valid for five minutes. Sent if the request had a DPoP header', schema: {type: string}}
    RetryAfter: {required: true, description: In seconds, schema: {type: string, pattern: '^[0-9]+$'}}
    Allow: {required: true, schema: {type: string}}
    Challenge: {required: true, schema: {type: string}}
    ClientChallenge: {description: 'Bearer or DPoP for a rejected token. Basic for a rejected client, but only if it has used the Authorization header', schema: {type: string}}
  responses:
    AccessChanged:
      description: Who loses or gains an API and what needs a yes, if the request has `dry_run`, or if a deletion has `access_changes`
      headers: *no-store
      content:
        application/json:
          schema: {$ref: 'apply.yaml#/components/schemas/DryRunResult'}
    Deleted:
      description: Deleted
      headers: *no-store
    Done:
      description: Success
      headers: *no-store
    O400: {description: The request is invalid, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O401: {description: 'Client authentication failed, or the bearer token is invalid', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}, WWW-Authenticate: {$ref: '#/components/headers/ClientChallenge'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O403: {description: The token does not permit this operation, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, WWW-Authenticate: {$ref: '#/components/headers/ClientChallenge'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O404: {description: The tenant or path does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O405: {description: The method is not allowed, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Allow: {$ref: '#/components/headers/Allow'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O413: {description: 'The body, or the result that it would produce, is too large', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O415: {description: The body's encoding or content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O429: {description: Too many requests, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    H400: {description: 'The request, client or redirect URI is invalid. The page gives the reason', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H403: {description: 'The form was not sent by a page of this server', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H404: {description: The tenant or path does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H405: {description: The method is not allowed, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Allow: {$ref: '#/components/headers/Allow'}}, content: {text/html: {schema: {type: string}}}}
    H413: {description: 'The body is too large', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H415: {description: The body's encoding or content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {text/html: {schema: {type: string}}}}
    P400: {description: The request is invalid. `field` names the invalid input, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P401: {description: The bearer token is missing or invalid, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}, WWW-Authenticate: {$ref: '#/components/headers/Challenge'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P403: {description: The token does not permit this operation, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P404: {description: The record does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P409: {description: The request conflicts with the current state. `code` gives the reason, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P412: {description: The record has changed since it was read, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P413: {description: The body is too large, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P415: {description: The content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P422: {description: 'The Idempotency-Key was used for a different request, or the snapshot is invalid', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P429: {description: Too many requests, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P502: {description: The request to the key manager failed. The problem document has its name and error message, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
  schemas:
    OAuthError:
      type: object
      required: [error]
      properties:
        error: {type: string, description: 'An error code from RFC 6749 §5.2 or its extensions, or `outcome_unknown`'}
        error_description: {type: string, description: One sentence that explains how to fix the error}
        request_id: {type: string, description: Included with `server_error`}
    Problem:
      type: object
      required: [type, title, status, request_id]
      properties:
        type: {type: string, description: '`urn:keyraft:error:` followed by the error code'}
        title: {type: string}
        status: {type: integer}
        code: {type: string, description: Machine-readable error code}
        detail: {type: string, description: One sentence that explains how to fix the error}
        field: {type: string, description: 'The invalid field, parameter or header'}
        request_id: {type: string}
        epoch: {type: integer, format: int64, description: The node's current value. Included when a poll is rejected}
        head: {type: integer, format: int64, description: The node's current value. Included when a poll is rejected}
        snapshot: {type: string, description: Path of the snapshot to load before the next poll}
        holds: {type: object, additionalProperties: {type: integer}, description: 'Number of objects in the tenant, by kind'}
        settings: {type: string, description: 'With `discards_draft`: what the draft changes'}
        scopes: {type: string, description: 'With `new_scopes`: their names'}
        operation: {type: string, description: 'With `new_scopes`: one that subscribers lose without them'}
        accounts: {type: integer, description: 'With `cuts_off_accounts`: how many the provider has, up to 50,000'}
        disabled_accounts: {type: integer, description: 'With `cuts_off_accounts`: how many of those are disabled'}
        key_manager: {type: string, description: The key manager where the request failed}
        id: {type: string, description: ID of the affected key. `state` and `step` describe the same key}
        state: {type: string}
        step: {type: string}
        retry_after: {type: integer, description: 'Seconds to wait before a retry, as requested by the key manager'}
        used_by: {type: array, description: The first few objects that use the record, items: {type: object, required: [kind, name], properties: {kind: {type: string}, tenant: {type: string}, name: {type: string}}}}
        missing: {type: array, description: 'The scopes, roles and groups that the request names and that do not exist', items: {type: object, required: [kind, name], properties: {kind: {type: string}, name: {type: string}, api: {type: string, description: The API that a scope would belong to}}}}
    Duration:
      description: Seconds, or a Go duration such as `"10m"`
      oneOf:
        - {type: integer, minimum: 0}
        - {type: string}
    Lifetime:
      description: Whole seconds (at least 1), or a Go duration such as `"10m"`. Responses use seconds.
      oneOf:
        - {type: integer, minimum: 1}
        - {type: string}
    CheckStep:
      type: object
      required: [step, ok, detail]
      properties:
        step: {type: string, description: Name of the test step}
        ok: {type: boolean}
        detail: {type: string}
        fix: {type: string, description: How to fix the problem}
    RegistryPatch:
      type: object
      description: The fields to update. null resets a field to its default
      additionalProperties: true
