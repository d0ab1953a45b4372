/** The node that must get a request. */
export type Destination =
  | { readonly to: 'controller' }
  | { readonly to: 'coordinator'; readonly key: string; readonly keyType: number }
  | { readonly to: 'leader'; readonly topic: string; readonly partition: number }

const KeyType = { GROUP: 0, TRANSACTION: 1 } as const

const TO_LEADER = new Set(['Produce', 'Fetch', 'ListOffsets', 'OffsetForLeaderEpoch'])

interface Fields {
  readonly groupId?: string
  readonly groups?: readonly { readonly groupId: string }[]
  readonly transactionalId?: string | null
  readonly transactionalIds?: readonly string[]
  readonly topics?: readonly {
    readonly name?: string
    readonly topic?: string
    readonly partitions: readonly { readonly index?: number; readonly partition?: number }[]
  }[]
}

/** The first partition or id of a request decides. */
export function destinationOf(call: string, request: unknown): Destination {
  const { groupId, groups, topics, transactionalId, transactionalIds } = request as Fields
  if (TO_LEADER.has(call)) {
    const { name = '', topic = name, partitions } = topics?.[0] ?? {}
    const { index = 0, partition = index } = partitions?.[0] ?? {}
    return { to: 'leader', topic, partition }
  }
  const group = groupId ?? groups?.[0]?.groupId
  if (group && call !== 'AddOffsetsToTxn') return { to: 'coordinator', key: group, keyType: KeyType.GROUP }
  const key = transactionalId ?? transactionalIds?.[0]
  return key ? { to: 'coordinator', key, keyType: KeyType.TRANSACTION } : { to: 'controller' }
}
