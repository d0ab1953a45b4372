/** Kinds of problems, the worst first. */
export const problemKinds = [
  'keeperDown',
  'brokerGroupDown',
  'awaitsCatalogue',
  'noMaster',
  'refusesMessages',
  'queuesDown',
  'blockedPublishers',
  'machineDown',
  'startFailed',
  'brokerDown',
  'brokenLink',
  'brokerClosed',
  'namesrvDown',
  'disk',
  'memory',
  'stuck',
  'stuckConsumer',
  'stuckSession',
  'noMembers',
  'unsubscribed',
  'contradiction',
  'slowMember',
  'replicaBehind',
  'damage',
  'damagedObjects',
  'tieredStorage',
  'lostMessages',
  'recoveredMessages',
  'slowDisk',
  'wrongClock',
  'certificates',
  'identityProvider',
  'catalogueBehind',
  'operationStuck',
  'outsideCatalogue',
  'disputed',
  'userDiffers',
  'groupDisabled',
  'missingGrant',
  'droppedMessages',
  'unroutable',
  'takeovers',
  'noConsumers',
  'deadLetters',
  'parkedTransactions',
  'singleKeeper',
] as const

/** Something that an operator should look at. */
export type Problem = {
  readonly severity: 'critical' | 'warning'
  readonly kind: (typeof problemKinds)[number]
  readonly group?: string | undefined
  readonly topic?: string | undefined
  readonly broker?: string | undefined
  readonly machine?: string | undefined
  readonly operation?: number | undefined
  readonly queue?: number | undefined
  readonly vhost?: string | undefined
  /** The name of an AMQP or JMS queue in the virtual host. The field `queue` is for a topic queue. */
  readonly queueName?: string | undefined
  readonly exchange?: string | undefined
  /** The client id of an MQTT session. */
  readonly session?: string | undefined
  readonly address?: string | undefined
  readonly client?: string | undefined
  readonly user?: string | undefined
  /** A number that measures the problem, such as its unread messages. The unit depends on the problem's kind. */
  readonly count?: number | undefined
  /** A description of the problem, in one or two sentences. */
  readonly finding: string
  /** The CLI command that fixes or explains the problem. */
  readonly command: string
}
