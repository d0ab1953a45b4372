import { userOptions } from '../users/user-servers.ts'
import { brokerOptions } from './selection.ts'

/** The options that select the servers on which users or permissions are changed. */
export const serverOptions = { ...brokerOptions, ...userOptions }

export const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const
