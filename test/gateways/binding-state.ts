import type { Broker, FeatureFactory } from '#ternmq/broker/broker.ts'
import type { BrokerFeature, Takeover } from '#ternmq/broker/tables/lifecycle/broker-feature.ts'
import { KeyedTable } from '#ternmq/broker/tables/metadata/keyed-table.ts'
import { LoggedTable } from '#ternmq/broker/tables/metadata/logged-table.ts'
import type { StoredTable } from '#ternmq/broker/tables/metadata/metadata.ts'
import { jsonEntries } from '#ternmq/broker/tables/metadata/table-codec.ts'

/** State as a new protocol would have it, with one table of each kind. */
export class BindingState implements BrokerFeature {
  readonly bindings = new KeyedTable<{ topic: string; group: string }>({
    fileName: 'bindings.json',
    journalKind: 'B',
    syncsAtOnce: true,
    topicOf: (_, { topic }) => topic,
    groupOf: (_, { group }) => group,
    codec: jsonEntries({
      read: (fields) => ({ topic: fields.text('topic'), group: fields.text('group') }),
      write: (binding) => binding,
    }),
  })
  /** The last packet that each client has sent. It must commit with the message of that packet. */
  readonly receipts: LoggedTable<{ client: string; packet: number }>
  readonly tables: readonly StoredTable[]
  mayHaveLost = false

  constructor(broker: Broker) {
    this.receipts = new LoggedTable(broker, {
      topic: 'rmq_sys_receipts',
      values: { fileName: 'receipts.json', journalKind: '1' },
      progress: { fileName: 'receiptProgress.json', journalKind: '2' },
      read: (fields) => ({ client: fields.text('client'), packet: fields.integer('packet') }),
      write: ({ client, packet }) => ({ client, packet }),
      keyOf: ({ client }) => client,
    })
    this.tables = [this.bindings, ...this.receipts.tables]
  }

  start(takeover: Takeover): void {
    this.receipts.start(takeover, () => {
      this.mayHaveLost = true
    })
  }
}

export const bindingState: FeatureFactory<BindingState> = {
  name: 'bindings',
  create: (broker) => new BindingState(broker),
}
