import { sizeText } from '../../base/written/amounts.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { flag, requiredInteger } from '../option.ts'
import { timeCells } from '../output/rows.ts'
import { CatalogueReader } from '../topology/catalogue/catalogue-reader.ts'
import { OperationCalls } from '../topology/operations/operation-calls.ts'
import { OPERATION_OPTIONS } from '../topology/operations/operation-start.ts'
import { awaitOperation, operationIn } from '../topology/operations/operation-wait.ts'
import { done, JsonOnly, table, type Verb, verb } from '../verb.ts'

const id = requiredInteger({ min: 1, max: 2 ** 31 - 1 }, 'number of the operation')

const list = verb('cluster', 'operations', {
  about: 'list running and recent operations, with their progress and what they wait for',
  options: {},
  empty: 'There are no operations.',
  api: { changes: false, rows: 'Operation' },
  mcp: {
    about: 'Drains and other changes of the cluster: progress, and what they wait for.',
    paging: 'skip',
  },
  async run({ clock, cluster }) {
    const reader = await CatalogueReader.find(cluster)
    if (!reader) return { ...table([]), empty: 'No running broker reports a catalogue to this user.' }
    const operations = await new OperationCalls(cluster, reader.address).list()
    const rows = operations.map(({ endedMs, id, progress, startedMs, state, title, type }) => ({
      id,
      operation: title,
      type: new JsonOnly(type),
      state,
      done: progress?.doneCount,
      steps: progress?.totalCount,
      bytesLeft: progress?.bytesLeft,
      ...timeCells('started', startedMs, clock),
      ...timeCells('ended', endedMs, clock),
      waitsFor: new JsonOnly(progress?.waitsFor ?? []),
    }))
    const waits = operations.flatMap(
      ({ id, progress }) => progress?.waitsFor.map((text) => `${id} waits: ${text}`) ?? [],
    )
    return {
      ...table(rows, undefined, waits.length > 0 ? waits : undefined),
      shown: { bytesLeft: { heading: 'left', text: (bytes) => (bytes ? sizeText(Number(bytes)) : '') } },
      spare: ['ended', 'started'],
    }
  },
})

const waitVerb = verb('cluster', 'wait', {
  about: 'show the progress of an operation until it has ended; fails if it is cancelled',
  options: { id },
  positional: ['id'],
  async run(context, { id }) {
    // Ask once before waiting, so that a wrong address or password fails instead of looking like an outage.
    operationIn(await new OperationCalls(context.cluster).list(), id)
    return awaitOperation(context, id, 'done')
  },
})

const cancelVerb = verb('cluster', 'cancel', {
  about: 'cancel an operation: finished steps stay, and those under way are undone',
  options: {
    id,
    wait: OPERATION_OPTIONS.wait,
    force: flag('end it at once and undo nothing, if one of its groups is lost'),
  },
  positional: ['id'],
  api: { changes: true, record: 'OperationPlan', without: ['wait'] },
  mcp: { about: 'Cancels an operation of cluster_operations. Finished steps stay.' },
  async run(context, { force, id, wait }) {
    await new OperationCalls(context.cluster).ask(RequestCode.TERN_CANCEL_OPERATION, { id, force })
    if (wait || force) return awaitOperation(context, id, 'cancelled')
    return done(`Operation ${id} is being cancelled. See ternmq cluster operations`, { id })
  },
})

export const operationVerbs: readonly Verb[] = [list, waitVerb, cancelVerb]
