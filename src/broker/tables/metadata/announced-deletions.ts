import { KeyedTable } from './keyed-table.ts'
import type { TableCodec } from './table-codec.ts'

const NEVER = Number.POSITIVE_INFINITY

const codec: TableCodec<number> = {
  encodeLine: (topic, from, isDeleted) => (isDeleted ? `-${topic}` : `+${textOf([topic, from])}`),
  decodeLine: (text) => (text[0] === '+' ? entryOf(text.slice(1)) : [text.slice(1), undefined]),
  encodeFile: (entries) => ({ topics: entries.map(textOf) }),
  decodeFile: (fields) => fields.texts('topics').map(entryOf),
}

/**
 * Topics that a Raft leader is about to delete. Deleting queues cannot be undone, so the group commits this
 * announcement first. If the leader fails in between, the next one deletes them.
 */
export class AnnouncedDeletions extends KeyedTable<number> {
  constructor() {
    super({
      fileName: 'announcedDeletions.json',
      about: 'topics that a Raft leader is about to delete',
      journalKind: 'n',
      syncsAtOnce: false,
      isAlwaysStored: true,
      codec,
    })
  }

  /** @param cancelledFrom a message in a topic at or after this log offset cancels the topic's deletion */
  add(topics: readonly string[], cancelledFrom = NEVER): void {
    for (const topic of topics) this.set(topic, cancelledFrom)
  }
}

function textOf([topic, cancelledFrom]: readonly [string, number]): string {
  return cancelledFrom === NEVER ? topic : `${topic} ${cancelledFrom}`
}

function entryOf(text: string): [string, number] {
  const [topic = '', cancelledFrom = NEVER] = text.split(' ')
  return [topic, Number(cancelledFrom)]
}
