interface Config {
  readonly attributes: ReadonlyMap<string, string>
}

/** What the attributes of a group say about lite topics (RocketMQ's SubscriptionGroupAttributes). */
export interface LiteRules {
  readonly parent: string | undefined
  readonly isExclusive: boolean
  /** Whether the group's clients get all lite topics of the parent topic. */
  readonly isWildcard: boolean
  readonly resetsAtTakeover: boolean
  readonly resetsAtUnsubscribe: boolean
  /** Maximum lite topic subscriptions per client. */
  readonly quota: number
}

const QUOTA = { usual: 2000, max: 2 ** 31 - 1 } as const

export function liteRulesOf(group: Config | undefined): LiteRules {
  const get = (name: string): string | undefined => group?.attributes.get(name)
  const quota = Number(get('lite.sub.client.quota') ?? QUOTA.usual)
  return {
    parent: get('lite.bind.topic'),
    isExclusive: get('lite.sub.model') === 'Exclusive',
    isWildcard: get('lite.sub.wildcard') !== undefined,
    resetsAtTakeover: get('lite.sub.reset.offset.exclusive')?.toLowerCase() === 'true',
    resetsAtUnsubscribe: get('lite.sub.reset.offset.unsubscribe')?.toLowerCase() === 'true',
    quota: quota >= 0 ? Math.min(quota, QUOTA.max) : QUOTA.max,
  }
}

export function isLiteParent(topic: Config | undefined): boolean {
  return topic?.attributes.get('message.type') === 'LITE'
}

/** Minutes after which a lite topic without new messages is deleted. Not positive: never. */
export function liteExpirationOf(topic: Config): number {
  return Number(topic.attributes.get('lite.topic.expiration') ?? -1)
}
