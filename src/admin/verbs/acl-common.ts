import { userOptions } from '../users/user-servers.ts'
import { choice } from './selection.ts'

/** Options that choose the servers of a change. */
export const serverOptions = { ...choice, ...userOptions }

export const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const
