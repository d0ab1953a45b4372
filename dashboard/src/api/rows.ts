// Rows of the verbs that several pages use. Other rows are declared where they are shown.

/** A value that the broker may not know. */
export type Maybe<Value> = Value | null | undefined

/** `broker summary` */
export interface BrokerRow {
  readonly cluster: string
  readonly broker: string
  readonly id: Maybe<number>
  readonly address: Maybe<string>
  readonly role: Maybe<string>
  readonly product: Maybe<string>
  readonly version: Maybe<string>
  readonly isUp: boolean
  readonly problem: Maybe<string>
  readonly inPerSecond: Maybe<number>
  readonly outPerSecond: Maybe<number>
  readonly inTotal: Maybe<number>
  readonly outTotal: Maybe<number>
  readonly atMs: Maybe<number>
  readonly diskPercent: Maybe<number>
  readonly memoryPercent: Maybe<number>
  readonly memoryUse: Maybe<string>
  readonly diskFreeBytes: Maybe<number>
  readonly startedMs: Maybe<number>
  readonly connections: Maybe<number>
  readonly tierUrl?: Maybe<string>
  readonly tierRole?: Maybe<string>
  readonly tierProblem?: Maybe<string>
  readonly tierLagSeconds?: Maybe<number>
  readonly tierLagBytes?: Maybe<number>
  readonly tierBytes?: Maybe<number>
}

/** `topic summary`. Of `topic list`, only the name is known. */
export interface TopicRow {
  readonly topic: string
  readonly type?: Maybe<string>
  readonly queues?: Maybe<number>
  readonly readQueues?: Maybe<number>
  readonly writeQueues?: Maybe<number>
  readonly perm?: Maybe<string>
  readonly messages?: Maybe<number>
  readonly sizeBytes?: Maybe<number>
  readonly localBytes?: Maybe<number>
  readonly remoteBytes?: Maybe<number>
  /** In English. The other fields about it are unknown if the brokers differ. */
  readonly retention?: Maybe<string>
  readonly retentionMs?: Maybe<number>
  readonly retentionBytes?: Maybe<number>
  readonly isCompacted?: Maybe<boolean>
  readonly inPerSecond?: Maybe<number>
  readonly lag?: Maybe<number>
  readonly groupList?: Maybe<readonly { readonly group: string; readonly lag: Maybe<number> }[]>
  readonly lastStoredMs?: Maybe<number>
}

/** `topic describe` */
export interface TopicSettingRow {
  readonly broker: string
  readonly setting: string
  readonly value: Maybe<string>
  /** Why the value is not fully honoured. */
  readonly note?: string
  /** Its name for `topic create`, if that changes it. */
  readonly config?: string
}

/** `group summary` */
export interface GroupRow {
  readonly group: string
  readonly state: Maybe<string>
  readonly members: Maybe<number>
  readonly lag: Maybe<number>
  readonly lagSeconds: Maybe<number>
  readonly outPerSecond: Maybe<number>
  /** Popped messages without an acknowledgement. */
  readonly inFlight?: Maybe<number>
  readonly retryLag: Maybe<number>
  readonly deadLetters: Maybe<number>
  readonly deadLettersOpen: Maybe<number>
  readonly topicList: Maybe<readonly { readonly topic: string; readonly lag: Maybe<number> }[]>
  readonly hasContradiction: Maybe<boolean>
}

/** Where a message is stored. */
export interface MessagePlace {
  readonly topic: string
  readonly broker: string
  readonly queue: number
  readonly offset: number
}

/** All verbs that return messages. */
export interface MessageRow extends MessagePlace {
  readonly id: string
  readonly offsetId: string
  readonly tag: string
  readonly keys: string
  readonly storedMs: number
  readonly bornMs: Maybe<number>
  readonly bornHost: string
  readonly sizeBytes: number
  readonly retries?: number
  readonly body: string
  /** Only for a body that is not UTF-8. */
  readonly bodyBase64?: Maybe<string>
  readonly isBodyNull?: boolean
  readonly headerList?: readonly { readonly name: string; readonly value: string | null }[]
  readonly propertyMap: Readonly<Record<string, string>>
}
