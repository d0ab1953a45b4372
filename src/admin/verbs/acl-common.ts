import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { changeUsers, type UserPlaces, withNamesrv } from '../users/namesrv-users.ts'
import { done, type Output, type VerbContext } from '../verb.ts'
import { choice } from './topic-verbs.ts'

/** Options that choose the servers of a change. */
export const places = { ...choice, withNamesrv }

export const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const

/** Sends a change to all chosen servers. */
export async function onAll(
  context: VerbContext,
  where: UserPlaces,
  code: number,
  {
    fields,
    body,
    text,
  }: {
    readonly fields: Readonly<Record<string, string | undefined>>
    readonly body?: FastJsonObject
    /** What was done, without the brokers. */
    readonly text: string
  },
): Promise<Output> {
  const masters = await context.cluster.masters(where)
  const { brokers, names } = await changeUsers(context, { masters, places: where }, [
    code,
    fields,
    body && fastJsonBytes(body),
  ])
  return done(`${text} on ${names}.`, { brokers })
}
