// The second service in the guide on token exchange. It calls the next one for its caller.
import { Follower, requireToken } from '@keyraft/follower'
import express from 'express'
import { jwtVerify } from 'jose'

const { KEYRAFT_ISSUER: issuer, CLIENT_SECRET: secret, NEXT_SERVICE: ledger, ...env } = process.env
const follower = new Follower({ nodes: env.KEYRAFT_NODES.split(','), credentialFile: env.KEYRAFT_CREDENTIAL_FILE })
const options = { jwtVerify, issuer, audience: env.KEYRAFT_AUDIENCE }
const app = express()

app.post('/charges', requireToken(follower, { ...options, scopes: ['pay:charge'] }), async (req, res) => {
  const answer = await fetch(`${issuer}/oauth2/token`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa(`pay:${secret}`)}` },
    body: new URLSearchParams({
      grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange',
      subject_token_type: 'urn:ietf:params:oauth:token-type:access_token',
      subject_token: req.auth.token,
      scope: 'ledger:book',
    }),
  })
  const { access_token, error_description } = await answer.json()
  if (!answer.ok) throw new Error(error_description)

  const booked = await fetch(`${ledger}/entries`, { method: 'POST', headers: { authorization: `Bearer ${access_token}` } })
  res.status(booked.status).send(await booked.text())
})

app.listen(Number(env.PORT), '127.0.0.1')
