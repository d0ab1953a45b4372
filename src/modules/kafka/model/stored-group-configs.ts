import { SHARE_GROUPS } from '../../../base/release.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Section } from '../../../broker/tables/catalogue/section.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { Kind } from '../../../protocol/catalogue/entry.ts'
import { readText } from '../../../protocol/json/json-fields.ts'

export type GroupConfigEntry = { readonly configs: Readonly<Record<string, string>> }

/** Kafka's settings of groups, by their stored names. As in Kafka, they exist before and after their group. */
export class StoredGroupConfigs implements Section<GroupConfigEntry> {
  readonly kind: Kind<GroupConfigEntry> = {
    name: 'kafka-group-config',
    read: (fields) => ({ configs: Object.fromEntries(fields.table('configs', readText)) }),
  }
  readonly table = new KeyedTable<GroupConfigEntry>({
    fileName: 'kafkaGroupConfigs.json',
    about: 'settings of Kafka groups',
    journalKind: 'F',
    syncsAtOnce: true,
    requires: SHARE_GROUPS,
    codec: jsonEntries({ read: this.kind.read, write: (entry) => entry }),
  })
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
    broker.catalogue.add(this)
  }

  /** The table lacks the entries that arrived before this broker had the feature level. */
  get(group: string): GroupConfigEntry | undefined {
    return this.table.get(group) ?? this.#broker.catalogue.get(this.kind, group)
  }

  keys(): Iterable<string> {
    return this.table.all.keys()
  }

  local(group: string): GroupConfigEntry | undefined {
    return this.table.get(group)
  }

  apply(group: string, entry: GroupConfigEntry | undefined): void {
    if (entry && this.#broker.store.features.allows(SHARE_GROUPS)) this.table.set(group, entry)
    else this.table.delete(group)
  }
}
