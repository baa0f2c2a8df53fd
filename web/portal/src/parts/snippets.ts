// These snippets get a token, for each grant and in common tools. Each is a whole program that runs as it is copied.
// They read secrets from the environment, so that nobody commits them. test/interop/browser/newcomers.mjs runs all of them.

/** Server holds the addresses of an authorization server. A third party's server may lack some, and want `parameters` in token requests. */
export type Server = {
  issuer?: string
  discovery?: string
  token?: string
  authorize?: string
  device?: string
  jwks?: string
  userinfo?: string
  revoke?: string
  parameters?: Record<string, string>
  /** those for the request that begins a login */
  loginParameters?: Record<string, string>
}

/** Client holds what the snippets need to know about an OAuth client. */
export type Client = {
  id: string
  /** the token_endpoint_auth_method */
  method: string
  /** true if the client may also send its secret in the form */
  eitherWay: boolean
  grants: string[]
  scopes: string[]
  /** true if a token for the client itself gets these scopes, and the audiences of all its APIs, without naming any */
  isPlain?: boolean
  redirect?: string
}

/** Snippet is a program. `run` is the command that starts it; a shell snippet has none. */
export type Snippet = { tool: string; code: string; run?: string }

/** Example holds the snippets for one grant, and the environment variables that they read. */
export type Example = { grant: Grant; variables: string[]; snippets: Snippet[] }

/** A Value is a fixed text, or the name of an environment variable. */
type Value = string | { env: string }
type Form = Record<string, Value>
type Target = { server: Server & { token: string }; client: Client; scope: string }

const grantTypes = {
  client_credentials: 'client_credentials',
  authorization_code: 'authorization_code',
  device_code: 'urn:ietf:params:oauth:grant-type:device_code',
  password: 'password',
  refresh_token: 'refresh_token',
  token_exchange: 'urn:ietf:params:oauth:grant-type:token-exchange',
}
export type Grant = keyof typeof grantTypes

// These scopes describe a user or a login, so a client cannot get them for itself.
const userScopes = ['openid', 'offline_access', 'profile', 'email', 'address', 'phone']
const secret = { env: 'CLIENT_SECRET' }
const signInHint = 'Open this URL and sign in. Then paste the URL that your browser ends at:'
const otherSignIn = 'This URL is not the result of this sign-in.'

/** quote makes a value safe to paste into a shell. Other people may have chosen it. */
export const quote = (value: string) => (/^[\w.:/@-][\w.:/=@-]*$/.test(value) ? value : `'${value.replaceAll("'", `'\\''`)}'`)

// A JSON string is also a valid string in JavaScript, Python and Go.
const text = (value: string) => JSON.stringify(value)
const written = (value: Value, env: (name: string) => string) => (typeof value === 'string' ? text(value) : env(value.env))
const fields = (form: Form, line: (name: string, value: Value) => string) =>
  Object.entries(form)
    .map(([name, value]) => line(name, value))
    .join('\n')
const lines = (...all: (string | false)[]) => all.filter((line) => line !== false).join('\n')

const usesBasic = (c: Client) => c.method === 'client_secret_basic'
/** basicUser is the user name for HTTP Basic, with its colon (RFC 6749 §2.3.1). */
const basicUser = (c: Client) => `${encodeURIComponent(c.id)}:`
/** withClient adds the client's credentials to a form, unless they go into the header. */
const withClient = (c: Client, form: Form): Form =>
  usesBasic(c) ? form : { ...form, client_id: c.id, ...(c.method !== 'none' && { client_secret: secret }) }
const scopeField = (scope: string): Record<string, string> => (scope ? { scope } : {})

const curl = (url: string, c: Client, form: Form, more: string[] = [], indent = '  ') =>
  [
    `curl -sS ${quote(url)}`,
    ...(usesBasic(c) ? [`-u ${quote(basicUser(c))}"\${CLIENT_SECRET:?}"`] : []),
    ...Object.entries(withClient(c, form)).map(
      ([name, value]) => `--data-urlencode ${typeof value === 'string' ? quote(`${name}=${value}`) : `"${name}=\${${value.env}:?}"`}`,
    ),
    ...more,
  ].join(` \\\n${indent}`)

/** settingToken runs a request in a shell, keeps the access token in TOKEN, and prints it below the response. */
const settingToken = (request: string, indent = '') =>
  [
    `response=$(${request})`,
    `export TOKEN="$(printf %s "$response" | sed -n 's/.*"access_token" *: *"\\([^"]*\\)".*/\\1/p')"`,
    `printf '%s\\n\\n' "$response" "$TOKEN"`,
  ]
    .map((line) => indent + line)
    .join('\n')

const jsFields = (form: Form, indent: string, env = 'process.env') =>
  fields(form, (name, value) => `${indent}${name}: ${written(value, (n) => `${env}.${n}`)},`)

const javascript = ({ server, client: c }: Target, form: Form): Snippet => ({
  tool: 'JavaScript',
  run: 'node example.mjs',
  code: lines(
    `const response = await fetch(${text(server.token)}, {`,
    '  method: "POST",',
    usesBasic(c) && `  headers: { Authorization: "Basic " + btoa(${text(basicUser(c))} + encodeURIComponent(process.env.CLIENT_SECRET)) },`,
    '  body: new URLSearchParams({',
    jsFields(withClient(c, form), '    '),
    '  }),',
    '})',
    'console.log(await response.text())',
  ),
})

/** openidClient returns a program for openid-client 6. That library sends the secret in the form, and refuses http. */
const openidClient = ({ server: { issuer }, client: c }: Target, body: string, imports: string[] = []): Snippet[] => {
  if (!issuer || !URL.canParse(issuer)) return []
  const method = c.method === 'none' ? 'client.None()' : usesBasic(c) && !c.eitherWay ? 'client.ClientSecretBasic()' : 'undefined'
  const all = [
    `new URL(${text(issuer)})`,
    text(c.id),
    c.method === 'none' ? 'undefined' : 'process.env.CLIENT_SECRET',
    method,
    issuer.startsWith('http:') ? '{ execute: [client.allowInsecureRequests] }' : 'undefined',
  ]
  const given = all.slice(0, all.findLastIndex((argument) => argument !== 'undefined') + 1)
  return [
    {
      tool: 'openid-client',
      run: 'npm install openid-client@6 && node example.mjs',
      code: lines(
        ...imports,
        'import * as client from "openid-client"',
        '',
        'const config = await client.discovery(',
        ...given.map((argument) => `  ${argument},`),
        ')',
        body,
        'console.log(JSON.stringify(tokens))',
      ),
    },
  ]
}

const python = (
  { server, client: c }: Target,
  form: Form,
  { imports = [], before = [], more = [] }: Record<string, string[]> = {},
): Snippet => ({
  tool: 'Python',
  run: 'python3 example.py',
  code: lines(
    `import ${['base64', 'os', ...imports].sort().join(', ')}`,
    'from urllib import error, parse, request',
    '',
    ...before,
    'form = {',
    fields(withClient(c, form), (name, value) => `    "${name}": ${written(value, (n) => `os.environ["${n}"]`)},`),
    ...more,
    '}',
    `call = request.Request(${text(server.token)}, parse.urlencode(form).encode())`,
    usesBasic(c) && `login = ${text(basicUser(c))} + parse.quote_plus(os.environ["CLIENT_SECRET"])`,
    usesBasic(c) && 'call.add_header("Authorization", "Basic " + base64.b64encode(login.encode()).decode())',
    'try:',
    '    print(request.urlopen(call).read().decode())',
    'except error.HTTPError as refusal:',
    '    raise SystemExit(refusal.read().decode())',
  ),
})

const go = ({ server, client: c }: Target, form: Form): Snippet => ({
  tool: 'Go',
  run: 'go run example.go',
  code: lines(
    'package main',
    '',
    'import (',
    ...['io', 'log', 'net/http', 'net/url', 'os', 'strings'].map((name) => `\t"${name}"`),
    ')',
    '',
    'func main() {',
    '\tform := url.Values{}',
    fields(withClient(c, form), (name, value) => `\tform.Set("${name}", ${written(value, (n) => `os.Getenv("${n}")`)})`),
    `\treq, err := http.NewRequest("POST", ${text(server.token)}, strings.NewReader(form.Encode()))`,
    '\tif err != nil {',
    '\t\tlog.Fatal(err)',
    '\t}',
    '\treq.Header.Set("Content-Type", "application/x-www-form-urlencoded")',
    usesBasic(c) && `\treq.SetBasicAuth(${text(encodeURIComponent(c.id))}, url.QueryEscape(os.Getenv("CLIENT_SECRET")))`,
    '\tresp, err := http.DefaultClient.Do(req)',
    '\tif err != nil {',
    '\t\tlog.Fatal(err)',
    '\t}',
    '\tdefer resp.Body.Close()',
    '\tio.Copy(os.Stdout, resp.Body)',
    '}',
  ),
})

const k6 = ({ server, client: c }: Target, form: Form): Snippet => ({
  tool: 'k6',
  run: 'k6 run example.js',
  code: lines(
    usesBasic(c) && 'import encoding from "k6/encoding"',
    'import http from "k6/http"',
    '',
    'export default function () {',
    '  const form = {',
    jsFields(withClient(c, form), '    ', '__ENV'),
    '  }',
    usesBasic(c) &&
      `  const headers = { Authorization: "Basic " + encoding.b64encode(${text(basicUser(c))} + encodeURIComponent(__ENV.CLIENT_SECRET)) }`,
    `  console.log(http.post(${text(server.token)}, form${usesBasic(c) ? ', { headers }' : ''}).body)`,
    '}',
  ),
})

/** direct returns the snippets for a grant that needs only one request. */
const direct = (to: Target, grant: Grant, parameters: Form): Snippet[] => {
  const form = { grant_type: grantTypes[grant], ...parameters }
  const given = Object.keys(parameters).length ? `{\n${jsFields(parameters, '  ')}\n}` : '{}'
  const request =
    grant === 'client_credentials'
      ? `clientCredentialsGrant(config, ${given})`
      : grant === 'refresh_token'
        ? 'refreshTokenGrant(config, process.env.REFRESH_TOKEN)'
        : `genericGrantRequest(config, ${text(grantTypes[grant])}, ${given})`
  return [
    { tool: 'curl', code: settingToken(curl(to.server.token, to.client, form)) },
    javascript(to, form),
    ...openidClient(to, `const tokens = await client.${request}`),
    python(to, form),
    ...(grant === 'client_credentials' ? [go(to, form), k6(to, form)] : []),
  ]
}

// The shell snippets below are in braces, so that the shell reads all lines before `read` asks for input.

/** byCode returns the snippets for the authorization code grant with PKCE (RFC 7636). They need no web server. */
const byCode = (to: Target): Snippet[] => {
  const {
    server: { authorize, token },
    client: c,
    scope,
  } = to
  if (!authorize || !c.redirect) return []
  const asked = { redirect_uri: c.redirect, ...scopeField(scope), ...to.server.loginParameters }
  const start = `${authorize}${authorize.includes('?') ? '&' : '?'}${new URLSearchParams({ response_type: 'code', client_id: c.id, ...asked, code_challenge_method: 'S256' })}`
  const form = { grant_type: grantTypes.authorization_code, redirect_uri: c.redirect }
  const shell = lines(
    '{',
    '  state=$(openssl rand -hex 16)',
    '  verifier=$(openssl rand -hex 32)',
    `  challenge=$(printf %s "$verifier" | openssl dgst -sha256 -binary | openssl base64 -A | tr '+/' '-_' | tr -d '=')`,
    `  echo '${signInHint}'`,
    `  echo ${quote(start)}"&code_challenge=$challenge&state=$state"`,
    '  read -r url',
    '  case $url in *state=$state*)',
    `    code=$(printf %s "$url" | sed 's/.*[?&]code=\\([^&#]*\\).*/\\1/')`,
    settingToken(curl(token, c, form, ['-d "code=$code" -d "code_verifier=$verifier"'], '      '), '    '),
    `  ;; *) echo '${otherSignIn}' ;; esac`,
    '}',
  )
  const library = lines(
    'const state = client.randomState()',
    'const verifier = client.randomPKCECodeVerifier()',
    'const start = client.buildAuthorizationUrl(config, {',
    jsFields(asked, '  '),
    '  state,',
    '  code_challenge: await client.calculatePKCECodeChallenge(verifier),',
    '  code_challenge_method: "S256",',
    '})',
    'const terminal = createInterface({ input: process.stdin, output: process.stdout })',
    `const url = await terminal.question(\`${signInHint}\\n\${start}\\n\`)`,
    'terminal.close()',
    'const tokens = await client.authorizationCodeGrant(config, new URL(url), { pkceCodeVerifier: verifier, expectedState: state })',
  )
  const before = [
    'state = secrets.token_hex(16)',
    'verifier = secrets.token_hex(32)',
    'challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).decode().rstrip("=")',
    `print("${signInHint}")`,
    `print(${text(start)} + f"&code_challenge={challenge}&state={state}")`,
    'result = dict(parse.parse_qsl(parse.urlsplit(input()).query))',
    'if result.get("state") != state or "code" not in result:',
    `    raise SystemExit(result.get("error", "${otherSignIn}"))`,
    '',
  ]
  return [
    { tool: 'curl', code: shell },
    ...openidClient(to, library, ['import { createInterface } from "node:readline/promises"']),
    python(to, form, { imports: ['hashlib', 'secrets'], before, more: ['    "code": result["code"],', '    "code_verifier": verifier,'] }),
  ]
}

/** byDevice returns the snippets for the device authorization grant (RFC 8628). */
const byDevice = (to: Target): Snippet[] => {
  const {
    server: { device, token },
    client: c,
    scope,
  } = to
  if (!device) return []
  const asked = { ...scopeField(scope), ...to.server.loginParameters }
  const shell = lines(
    '{',
    `  started=$(${curl(device, c, { client_id: c.id, ...asked }, [], '    ')})`,
    `  printf '%s\\n' "$started"`,
    `  echo 'Open verification_uri, enter user_code and allow the access. Then press Enter here.'`,
    '  read -r line',
    `  code=$(printf %s "$started" | sed 's/.*"device_code":"\\([^"]*\\)".*/\\1/')`,
    settingToken(curl(token, c, { grant_type: grantTypes.device_code }, ['--data-urlencode "device_code=$code"'], '    '), '  '),
    '}',
  )
  const library = lines(
    `const started = await client.initiateDeviceAuthorization(config, ${Object.keys(asked).length ? `{\n${jsFields(asked, '  ')}\n}` : '{}'})`,
    'console.log(`Open ${started.verification_uri} and enter the code ${started.user_code}`)',
    'const tokens = await client.pollDeviceAuthorizationGrant(config, started)',
  )
  return [{ tool: 'curl', code: shell }, ...openidClient(to, library)]
}

// parametersOf holds the parameters of the grants that need only one request.
const parametersOf = (scope: string): Partial<Record<Grant, Form>> => ({
  client_credentials: scopeField(scope),
  password: { username: { env: 'LOGIN_NAME' }, password: { env: 'LOGIN_PASSWORD' }, ...scopeField(scope) },
  refresh_token: { refresh_token: { env: 'REFRESH_TOKEN' } },
  token_exchange: { subject_token: { env: 'SUBJECT_TOKEN' }, subject_token_type: 'urn:ietf:params:oauth:token-type:access_token' },
})

/** examplesFor returns an example for each grant of the client that has one. A client that signs its requests gets none. */
export const examplesFor = (server: Server, client: Client): Example[] => {
  const { token } = server
  if (!token || !['client_secret_basic', 'client_secret_post', 'none'].includes(client.method)) return []
  return (Object.keys(grantTypes) as Grant[])
    .filter((grant) => client.grants.includes(grantTypes[grant]))
    .map((grant) => {
      const scope = client.scopes.filter((s) => grant !== 'client_credentials' || (!client.isPlain && !userScopes.includes(s))).join(' ')
      const to = { server: { ...server, token }, client, scope }
      const own = parametersOf(scope)[grant]
      const parameters: Form | undefined = own && { ...own, ...server.parameters }
      const variables = [...(client.method === 'none' ? [] : [secret]), ...Object.values(parameters ?? {})].flatMap((value) =>
        typeof value === 'string' ? [] : [value.env],
      )
      return {
        grant,
        variables,
        snippets: parameters ? direct(to, grant, parameters) : grant === 'device_code' ? byDevice(to) : byCode(to),
      }
    })
    .filter((example) => example.snippets.length > 0)
}
