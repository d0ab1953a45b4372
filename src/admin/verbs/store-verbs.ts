import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { hasKey } from '../dialects/message-content.ts'
import { lineOf, messageRow } from '../messages/message-text.ts'
import { committedOnly, deliveredDelayOffsets, restore } from '../messages/resend/restore.ts'
import { flag, integer, optionalInteger, required, text } from '../option.ts'
import { countText, localText, timeCells } from '../output/rows.ts'
import type { RebuildReport, StoreLocation, StoreReport } from '../store-tool.ts'
import { done, type Row, table, type Verb, verb } from '../verb.ts'

const dirOption = required('folder', 'folder of storePathRootDir of a stopped broker')
const storePathCommitLog = text(
  'folders',
  'folders of the log, as in the settings of the broker (default: commitlog in <dir>)',
)
const messageDelayLevel = text(
  'delays',
  'as in the settings of the broker, such as "1s 5s 2h". Needed only if the queues do not show the delays',
)
const OFFSET_RANGE = { min: 0, max: Number.MAX_SAFE_INTEGER }

const checkVerb = verb('store', 'check', {
  about: 'check the store of a stopped broker, of TernMQ or RocketMQ',
  empty: ({ topic }) =>
    topic === undefined ? 'The store has no queues.' : `The store has no queues of topic ${topic}.`,
  options: { dir: dirOption, storePathCommitLog, topic: text('topic', 'only rows of this topic') },
  positional: ['dir'],
  isLocal: true,
  opens: locationOf,
  async run({ store, clock }, input) {
    const report = store.check(input.dir)
    const rows = report.queues
      .filter(({ topic }) => input.topic === undefined || input.topic === topic)
      .map(({ topic, queueId, messages, minOffset, maxOffset, holes, wrongEntries }): Row => {
        const [firstOffset, lastOffset] = [minOffset, maxOffset]
        return { topic, queue: queueId, messages, firstOffset, lastOffset, holes, wrongEntries }
      })
    const columns = ['topic', 'queue', 'messages', 'firstOffset', 'lastOffset', 'holes', 'wrongEntries']
    const note = storeSummaryText(report, (ms) => localText(clock.localTime(ms)))
    const failures = [failureOf(report), segmentFailureOf(report)].filter((each) => each !== undefined)
    return { ...table(rows, columns, note), failure: failures.join('. Also, ') || undefined }
  },
})

const dumpVerb = verb('store', 'dump', {
  about: 'print messages of a store in the order of the log',
  options: {
    dir: dirOption,
    storePathCommitLog,
    topic: text('topic', 'only this topic'),
    key: text('key', 'only messages with this key or unique id'),
    from: integer(0, OFFSET_RANGE, 'start at this offset of the log'),
    max: optionalInteger({ min: 1, max: Number.MAX_SAFE_INTEGER }, 'stop after this many messages'),
  },
  positional: ['dir'],
  isLocal: true,
  opens: locationOf,
  async run({ store, clock, dialects, signal, spelling, print, warn }, input) {
    let shown = 0
    const visit = (message: MessageExt): boolean => {
      const { topic, properties, commitLogOffset } = message
      const isWanted =
        (input.topic === undefined || input.topic === topic) &&
        (input.key === undefined ||
          properties.get(PropertyName.UNIQ_KEY) === input.key ||
          hasKey(dialects, message, input.key))
      if (isWanted) {
        const row: Row = { logOffset: commitLogOffset, ...messageRow(message, { clock, dialects }) }
        print(row, `${commitLogOffset} ${spelling.cachedShownName(topic)}/${lineOf(row, row.id)}`)
        shown++
      }
      return shown !== input.max && !signal.aborted
    }
    store.dump(input.dir, input.from, visit, (topics) => {
      if (input.topic === undefined || topics.has(input.topic))
        warn('messages that only the bucket has are left out: start the broker to read them')
    })
    return done('', { messages: shown })
  },
})

const rebuildVerb = verb('store', 'rebuild', {
  about: 'rebuild the queues and the key index of a store from its log',
  options: { dir: dirOption, storePathCommitLog, messageDelayLevel },
  positional: ['dir'],
  isLocal: true,
  opens: locationOf,
  destroys: (input) => input.dir,
  isLossless: true,
  effect: (input) => `Queues and index of ${input.dir} will be rebuilt from the log; messages stay.`,
  async run({ store }, input) {
    const report = await store.rebuild(input.dir, input.messageDelayLevel)
    const { records, setAside } = report
    const what = `Rebuilt queues and index from ${countText(records, 'message')} of the log.`
    const damaged = countText(setAside, 'damaged place')
    const rest =
      setAside === 0 ? '' : ` Removed ${damaged} from the log, with a copy in ${input.dir}/ternmq/cut.`
    return done([`${what}${rest}`, ...delayLevelsAdvice(report, input.dir)], { records, setAside })
  },
})

const restoreVerb = verb('store', 'restore', {
  about: 'list messages that a start or a rebuild has removed from the log, and send them again with --send',
  options: {
    dir: required('folder', 'folder of storePathRootDir'),
    send: flag(
      'send them as new messages to the running broker. Those that their topic already has are skipped',
    ),
    topic: text('topic', 'only this topic'),
    rate: optionalInteger({ min: 1, max: 1_000_000 }, 'messages per second'),
  },
  positional: ['dir'],
  worksOffline: ({ send }) => !send,
  async run(context, input) {
    const { dir: path, rate, send, topic } = input
    const sortedDir = context.store.savedSegmentsDir(path)
    if (sortedDir !== undefined)
      context.warn(
        `A rebuild has also kept older messages in segments. ternmq store restore ${sortedDir} lists them`,
      )
    const delivered = deliveredDelayOffsets(context.store.setAside(path))
    const how = { isPreview: !send, topic, rate, delivered }
    const committed = committedOnly(context, () => context.store.setAside(path))
    const counts = await restore(context, committed, how)
    if (counts.length === 0) return done(`No messages to restore in ${path}/ternmq/cut.`)
    const rows = counts.map(
      ({ topic: name, messages, firstStoredMs, lastStoredMs, isMissing, ...done }): Row => {
        const what = {
          topic: name,
          messages,
          ...timeCells('firstStored', firstStoredMs, context.clock),
          ...timeCells('lastStored', lastStoredMs, context.clock),
        }
        return send ? { ...what, ...done } : what
      },
    )
    const failed = counts.reduce((sum, each) => sum + each.failed, 0)
    const creations = counts
      .filter(({ isMissing }) => isMissing)
      .map((each) => `ternmq topic create ${each.topic}`)
    const todo = [...creations, 'this command again'].join(', then ')
    const note = send
      ? undefined
      : 'Nothing was sent. Add --send to send them. Consumers may already have received some of them.'
    return {
      ...table(rows, undefined, note),
      failure: failed > 0 ? `${failed} messages were not sent. Run ${todo}.` : undefined,
    }
  },
})

const convertVerb = verb('store', 'convert', {
  about:
    'copy a store that RocketMQ has written with DLedger to a new store, with topics, groups and offsets',
  options: {
    dir: dirOption,
    target: required('folder', 'folder for the new store. It must not exist'),
    dledgerLog: text('folder', 'storePathDLedgerCommitLog of the broker (default: dledger-*/data in <dir>)'),
    storePathCommitLog,
    messageDelayLevel,
  },
  positional: ['dir', 'target'],
  isLocal: true,
  async run({ notify, store }, input) {
    const { dledgerLog, target } = input
    const report = await store.convert(
      { ...locationOf(input), dledgerLog, target, delayLevels: input.messageDelayLevel },
      notify,
    )
    const { records, setAside, tornAt } = report
    const lines = [
      `Copied ${countText(records, 'message')} to ${target}, with topics, groups and offsets.`,
      ...(tornAt === undefined
        ? []
        : [`The last entry of the log, at ${tornAt}, is incomplete, and was left out.`]),
      ...(setAside === 0
        ? []
        : [`Left out ${countText(setAside, 'damaged place')}, with a copy in ${target}/ternmq/cut.`]),
      ...delayLevelsAdvice(report, target),
      'Set storePathRootDir to this folder for one broker, and remove storePathCommitLog from its settings. The other members of its Raft group start with empty folders.',
    ]
    return done(lines, { records, setAside, tornAt })
  },
})

export const storeVerbs: readonly Verb[] = [checkVerb, dumpVerb, rebuildVerb, restoreVerb, convertVerb]

function delayLevelsAdvice({ assumedLevels }: RebuildReport, path: string): string[] {
  if (!assumedLevels) return []
  return [
    `Messages of delay level ${assumedLevels.join(', ')} are due after the default delays. If the broker has another messageDelayLevel, run ternmq store rebuild ${path} --message-delay-level "..." before its start.`,
  ]
}

function locationOf(input: {
  readonly dir: string
  readonly storePathCommitLog: string | undefined
}): StoreLocation {
  return { dir: input.dir, log: input.storePathCommitLog }
}

/** Describes the first problem of a store, its effect on the next start, and the repair. Undefined if there is none. */
function failureOf(report: StoreReport): string | undefined {
  const { end, gaps, isDamaged, messagesBehind, missing, queues, reason, unreadable, wasKilled } = report
  if (missing !== undefined)
    return `a part of the log is missing: ${missing}. Add all of its folders: --store-path-commit-log /one,/other`
  if (isDamaged || messagesBehind > 0) {
    const behind =
      messagesBehind === 0 ? 'no complete message' : countText(messagesBehind, 'complete message')
    const todo = messagesBehind === 0 ? '' : '. To keep them, run ternmq store rebuild first'
    return `the log is damaged at ${end}: ${reason}, followed by ${behind}. The next start removes everything from there on and keeps a copy${todo}`
  }
  if (unreadable.length > 0) {
    const more = unreadable.length === 1 ? '' : `, and ${countText(unreadable.length - 1, 'other place')}`
    return `${unreadable[0]}${more}. The messages are in the log: check the file system with fsck and the permissions of that folder. If both are correct, repair the queue with ternmq store rebuild`
  }
  const [first, ...others] = gaps.filter(({ isSetAside }) => !isSetAside)
  if (first) {
    const more = others.length === 0 ? '' : ` and at ${countText(others.length, 'other place')}`
    return `the log is damaged at ${first.from}${more}: ${first.reason}. All other messages can be consumed. Check the disk. ternmq store rebuild removes the damaged messages`
  }
  const wrong = queues.reduce((sum, { wrongEntries }) => sum + wrongEntries, 0)
  if (wrong === 0 || wasKilled) return undefined
  return `the files of queues are damaged in ${countText(wrong, 'place')}. Consumers get these messages too, as the broker finds them in the log. ternmq store rebuild repairs the files`
}

function segmentFailureOf({ sorted: { problems } }: StoreReport): string | undefined {
  return problems.length > 1
    ? `${problems[0]}. The segments have ${countText(problems.length - 1, 'other problem')}`
    : problems[0]
}

function storeSummaryText(report: StoreReport, timeText: (ms: number) => string): string {
  const { records, minOffset, end, logFileBytes, wasKilled, firstStoredMs, lastStoredMs } = report
  const times = records === 0 ? '' : `, stored from ${timeText(firstStoredMs)} to ${timeText(lastStoredMs)}`
  const deleted = report.deletedMessages === 0 ? '' : `, ${report.deletedMessages} of them in deleted topics`
  const aside = report.gaps.filter(({ isSetAside }) => isSetAside).length
  const damaged = aside === 0 ? '' : `, ${countText(aside, 'damaged place')} removed to ternmq/cut`
  const killed = wasKilled
    ? '. The broker was not stopped cleanly: its next start recovers the store. Until then, the newest messages can count as wrongEntries'
    : ''
  const { files, hasRemote, messages } = report.sorted
  const remote = hasRemote ? '; older messages are in the bucket, which ternmq tier verify checks' : ''
  const sorted =
    files === 0 ? '' : `, and ${countText(messages, 'older message')} in ${countText(files, 'segment')}`
  return `${countText(records + report.batchedMessages, 'message')} from ${minOffset} to ${end}, files of ${logFileBytes} bytes${times}${deleted}${damaged}${sorted}${remote}${killed}`
}
