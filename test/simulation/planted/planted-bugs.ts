/** A bug that is put into a copy of the built program, to check that the simulation finds it. */
export interface PlantedBug {
  readonly name: string
  /** Part of the simulation that must find it. */
  readonly part: 'store' | 'replication' | 'cluster' | 'raft'
  /** Path below `dist/`. */
  readonly file: string
  /** Text to replace. It must occur exactly once in the file, otherwise the run fails. */
  readonly find: string
  readonly replace: string
}

/** Bugs that a change could introduce, or that existed before. */
export const plantedBugs: readonly PlantedBug[] = [
  {
    name: 'a message is acknowledged before it is written',
    part: 'store',
    file: 'store/append/append-pipeline.js',
    find: 'pending.waiters[index] = waiter;',
    replace: "waiter?.appended('stored', token, queue.queueId, draft.queueOffset, physicalOffset);",
  },
  {
    name: 'SYNC_FLUSH does not sync',
    part: 'store',
    file: 'store/append/durability.js',
    find: 'end = await this.#log.datasync();',
    replace: 'end = this.#log.writtenEnd;',
  },
  {
    name: 'recovery skips queue entries',
    part: 'store',
    file: 'store/recovery/recovery.js',
    find: 'redo.queue(walk.record, rules);',
    replace: 'if (walk.recordCount % 5 !== 4) redo.queue(walk.record, rules);',
  },
  {
    name: 'recovery removes the last record',
    part: 'store',
    file: 'store/recovery/recovery.js',
    find: 'const { end } = walk;',
    replace:
      'const end = parts.wasCleanStop || walk.recordCount === 0 ? walk.end : walk.record.physicalOffset;',
  },
  {
    name: 'a checkpoint is written before the log is durable',
    part: 'store',
    file: 'store/recovery/checkpoint-writer.js',
    find: 'await this.#syncLog(positions.dispatched);',
    replace: '',
  },
  {
    name: 'data of a failed sync is written again in place, instead of after a cut',
    part: 'store',
    file: 'store/commit-log/unsaved-copy.js',
    find: 'files.wipeAfter(offset);',
    replace: '',
  },
  {
    name: 'a partly failed write stays in the log',
    part: 'store',
    file: 'store/commit-log/commit-log.js',
    find: 'this.files.truncate(this.end);',
    replace: '',
  },
  {
    name: 'a master does not wait for its slaves',
    part: 'replication',
    file: 'replication/master/ha-master.js',
    find: 'this.#wait.stored(position, host.clock.monoMs());',
    replace: 'this.#wait.stored(position, host.clock.monoMs()); store.confirm(position);',
  },
  {
    name: 'the fastest slave counts for all',
    part: 'replication',
    file: 'replication/master/copy-wait.js',
    find: 'this.#slavesNeeded - 1]',
    replace: '0]',
  },
  {
    name: 'messages without enough copies are reported as stored',
    part: 'replication',
    file: 'store/message-store.js',
    find: "this.#pipeline.answerUnconfirmed(position, 'replicaTimeout');",
    replace: '',
  },
  {
    name: 'a slave reports what it has not stored yet',
    part: 'replication',
    file: 'replication/slave/master-link.js',
    find: 'confirmedEnd === log.end ? copier.nextOffset : confirmedEnd;',
    replace: 'copier.nextOffset;',
  },
  {
    name: 'a master sends what it has not stored yet',
    part: 'replication',
    file: 'replication/master/slave-link.js',
    find: 'Math.min(store.storedEnd, this.#changes',
    replace: 'Math.min(store.log.end, this.#changes',
  },
  {
    name: 'a slave is accepted without a comparison of its log',
    part: 'replication',
    file: 'replication/master/admission.js',
    find: 'divergenceOf(hello, own) ?? ',
    replace: '',
  },
  {
    name: 'a slave does not compare its last message with a master of RocketMQ',
    part: 'replication',
    file: 'replication/slave/plain-start.js',
    find: '!this.#known.subarray(0, compared).equals(bytes.subarray(0, compared))',
    replace: 'false',
  },
  {
    name: 'a slave of RocketMQ counts although another master has written its log',
    part: 'replication',
    file: 'replication/master/plain-slaves.js',
    find: 'reported > Math.max(this.#sentEnd, 1)',
    replace: 'false',
  },
  {
    name: 'a slave keeps half of a message when it connects again',
    part: 'replication',
    file: 'store/copy/log-copier.js',
    find: 'restart() {\n        this.#partialBytes = 0;',
    replace: 'restart() {',
  },
  {
    name: 'the log of a slave can end within the end of a file',
    part: 'replication',
    file: 'store/copy/log-copier.js',
    find: 'if (end - at < left)\n            return 0;\n        pipeline.appendFiller(bytes, at, at + left);\n        return left;',
    replace: 'pipeline.appendFiller(bytes, at, Math.min(end, at + left)); return Math.min(end - at, left);',
  },
  {
    name: 'committed offsets are not in the journal',
    part: 'cluster',
    file: 'broker/metadata/metadata.js',
    find: 'this.#journal.add(table.journalKind + text, table.isVital);',
    replace:
      "if (table.fileName !== 'consumerOffset.json') this.#journal.add(table.journalKind + text, table.isVital);",
  },
  {
    name: 'a retry does not increase reconsumeTimes',
    part: 'cluster',
    file: 'broker/retry/retry-rules.js',
    find: 'reconsumeTimes: reconsumeTimes + 1,',
    replace: 'reconsumeTimes,',
  },
  {
    name: 'a popped message without acknowledgement is not delivered again',
    part: 'cluster',
    file: 'broker/pop/check-points/redelivery.js',
    find: 'this.#points.push(...points);',
    replace: '',
  },
  {
    name: 'a rollback commits',
    part: 'cluster',
    file: 'broker/transaction/transactions.js',
    find: "if (ending === 'COMMITTED')\n                    this.#commit(half);",
    replace: 'if (half) this.#commit(half);',
  },
  {
    name: 'finished transactions are lost at a restart',
    part: 'cluster',
    file: 'broker/transaction/transactions.js',
    find: 'recovery.readOps(isCut ? 0 : opOffset);',
    replace: '',
  },
  {
    name: 'a deleted topic exists again after a kill',
    part: 'cluster',
    file: 'broker/metadata/topic-table.js',
    find: 'this.onChange(`-',
    replace: 'String(`-',
  },
  {
    name: 'consumers that are ahead of a new master miss its first messages',
    part: 'cluster',
    file: 'broker/offsets/readers-ahead.js',
    find: 'if (isNew || isSystemGroup(group.group))',
    replace: 'if (pullOffset >= 0)',
  },
  {
    name: 'a client can release the lock of another one',
    part: 'cluster',
    file: 'broker/locks/queue-locks.js',
    find: 'if (locks.get(keyOf(queue))?.clientId !== clientId)',
    replace: 'if (!locks.has(keyOf(queue)))',
  },
  {
    name: 'a transaction is checked once too often',
    part: 'cluster',
    file: 'broker/transaction/transaction-table.js',
    find: 'checks >= rules.checksMax',
    replace: 'checks > rules.checksMax',
  },
  {
    name: 'closed connections still count',
    part: 'cluster',
    file: 'transport/connection-server.js',
    find: 'this.#budget.release(host);',
    replace: '',
  },
  {
    name: 'waiting pulls of a closed client remain',
    part: 'cluster',
    file: 'broker/broker.js',
    find: 'this.pulls.forget(connectionId);',
    replace: '',
  },
  {
    name: 'log data stays in memory after it was synced',
    part: 'store',
    file: 'store/commit-log/commit-log.js',
    find: 'this.tail.saved(this.durableEnd);',
    replace: '',
  },
]
