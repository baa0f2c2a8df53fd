export { Follower, TokenRefusedError } from './src/follower.js'
export { requireToken } from './src/middleware.js'
