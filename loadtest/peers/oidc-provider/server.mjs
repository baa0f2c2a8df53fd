// oidc-provider as make bench measures it (see docs/internals/benchmarks.md).
// The clients' secret and key come by the environment. The signing keys are
// made at the start. It prints one JSON line when it is ready.
import * as crypto from 'node:crypto';
import * as http from 'node:http';
import { text } from 'node:stream/consumers';

import Provider from 'oidc-provider';

const clientID = 'bench';
const clientSecret = process.env.PEER_CLIENT_SECRET;
if (!clientSecret) {
  console.error('PEER_CLIENT_SECRET is empty: set it to the secret of client "bench"');
  process.exit(2);
}

// A token for one of these resources is a JWT, signed with the algorithm named
// here; a token for no resource is opaque.
const algorithms = new Map([
  ['urn:keyraft:bench:es256', 'ES256'],
  ['urn:keyraft:bench:rs256', 'RS256'],
]);
const lifetime = 300; // seconds

function signingKey(type, options, alg) {
  const { privateKey } = crypto.generateKeyPairSync(type, options);
  return { ...privateKey.export({ format: 'jwk' }), use: 'sig', alg, kid: alg };
}

const loginClient = {
  client_id: 'bench-login',
  client_secret: clientSecret,
  grant_types: ['authorization_code', 'refresh_token'],
  redirect_uris: ['https://app.example/cb'],
};
const day = 86_400; // seconds

// The library brings no login page. This one takes the client secret as the password, and consents for the user.
async function signIn(provider, req, res) {
  if (req.method !== 'POST') {
    res.end(`<form method="post" action="${provider.issuer}/login"></form>`);
    return;
  }
  if (new URLSearchParams(await text(req)).get('password') !== clientSecret) {
    res.writeHead(401).end();
    return;
  }
  const grant = new provider.Grant({ accountId: 'bench', clientId: loginClient.client_id });
  grant.addOIDCScope('openid');
  await provider.interactionFinished(req, res, { login: { accountId: 'bench' }, consent: { grantId: await grant.save() } });
}

// Everything that the workloads don't need is off.
const configuration = {
  clients: [
    { client_id: clientID, client_secret: clientSecret, token_endpoint_auth_method: 'client_secret_post' },
    { client_id: 'bench-key', jwks: JSON.parse(process.env.PEER_CLIENT_JWKS), token_endpoint_auth_method: 'private_key_jwt' },
  ].map((client) => ({
    ...client,
    grant_types: ['client_credentials'],
    response_types: [],
    redirect_uris: [],
    scope: 'read',
    id_token_signed_response_alg: 'ES256',
  })).concat(loginClient),
  findAccount: (_ctx, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
  interactions: { url: () => '/login' },
  issueRefreshToken: () => true,
  rotateRefreshToken: true,
  jwks: {
    keys: [
      signingKey('ec', { namedCurve: 'P-256' }, 'ES256'),
      signingKey('rsa', { modulusLength: 2048 }, 'RS256'),
    ],
  },
  cookies: { keys: [crypto.randomBytes(32).toString('base64url')] },
  scopes: ['openid', 'offline_access', 'read'],
  ttl: { ClientCredentials: lifetime, AccessToken: lifetime, IdToken: lifetime, Interaction: lifetime, RefreshToken: day, Session: day, Grant: day },
  features: {
    clientCredentials: { enabled: true },
    devInteractions: { enabled: false },
    introspection: { enabled: true },
    resourceIndicators: {
      enabled: true,
      defaultResource: (_ctx, client) => (client.clientId === loginClient.client_id ? 'urn:keyraft:bench:es256' : undefined),
      useGrantedResource: () => true,
      getResourceServerInfo(_ctx, resource) {
        const alg = algorithms.get(resource);
        if (!alg) {
          throw new Error(`resource ${resource} is none of ${[...algorithms.keys()].join(', ')}`);
        }
        return {
          scope: 'read',
          audience: resource,
          accessTokenTTL: lifetime,
          accessTokenFormat: 'jwt',
          jwt: { sign: { alg } },
        };
      },
    },
    rpInitiatedLogout: { enabled: false },
    userinfo: { enabled: false },
  },
};

const server = http.createServer();
server.keepAliveTimeout = 120_000; // milliseconds; Node's 5 s would close idle connections between rounds
server.listen(0, '127.0.0.1', () => {
  const url = `http://127.0.0.1:${server.address().port}`;
  const provider = new Provider(url, configuration);
  provider.on('server_error', (_ctx, err) => console.error(err));
  const serve = provider.callback();
  server.on('request', (req, res) => (req.url === '/login' ? signIn(provider, req, res) : serve(req, res)));
  console.log(JSON.stringify({ msg: 'ready', url }));
});

process.on('SIGTERM', () => {
  server.close(() => process.exit(0));
  server.closeAllConnections();
});
