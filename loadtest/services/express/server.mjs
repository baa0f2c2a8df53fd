// The smallest API that the guide describes, for the benchmark of a whole call.
import { Follower, requireToken } from '@keyraft/follower'
import express from 'express'
import { jwtVerify } from 'jose'

const { KEYRAFT_ISSUER = '', KEYRAFT_AUDIENCE = '', KEYRAFT_CREDENTIAL_FILE = '', PORT } = process.env
const follower = new Follower({ nodes: [KEYRAFT_ISSUER], credentialFile: KEYRAFT_CREDENTIAL_FILE })

const app = express()
app.use(requireToken(follower, { jwtVerify, issuer: KEYRAFT_ISSUER, audience: KEYRAFT_AUDIENCE, scopes: ['read'] }))
app.get('/orders', (req, res) => res.json({ customer: req.auth.claims.sub }))
app.listen(Number(PORT), '127.0.0.1')
