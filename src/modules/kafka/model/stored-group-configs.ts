import { SHARE_GROUPS } from '../../../base/release.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { CatalogueSection } from '../../../broker/tables/catalogue/section.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { EntryKind } from '../../../protocol/catalogue/entry.ts'
import { readText } from '../../../protocol/json/json-fields.ts'

export type GroupConfigEntry = { readonly configs: Readonly<Record<string, string>> }

/** Kafka's group configs, by stored group name. As in Kafka, a config can exist without its group. */
export class StoredGroupConfigs implements CatalogueSection<GroupConfigEntry> {
  readonly kind: EntryKind<GroupConfigEntry> = {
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

  /** Returns a group's settings from the local table, or else the catalogue, which can have more entries. */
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
