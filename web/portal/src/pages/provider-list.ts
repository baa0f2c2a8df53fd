import type { Back } from '../parts/parts'

export const lists = ['providers', 'services'] as const

export const at = '/identity-providers'
export const back: Back = { to: at, label: 'providers.title' }
