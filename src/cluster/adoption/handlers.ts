import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import {
  ADOPT,
  type AdoptCall,
  CHECK_TRUST,
  RAISE_LEVEL,
  RESOLVE,
  SET_KEEPER,
  type Undecided,
  VERSIONS,
} from '../../protocol/catalogue/adoption.ts'
import { handlerOf } from '../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import type { HandlerFamily } from '../../protocol/frame/request.ts'
import { GroupCalls } from '../catalogue/group-calls.ts'
import type { Participant } from '../catalogue/participant.ts'
import { Adoption } from './adoption.ts'
import { forceKeeper, handOver } from './keeper-change.ts'
import { KeyEdit } from './key-edit.ts'
import { VersionList } from './versions.ts'

/** Less than a command waits for a response. */
const WAIT_MS = 1500

/** The requests of `cluster upgrade`, `cluster resolve`, and the commands that change the keeper. */
export function adoptionHandlers(own: Participant): HandlerFamily {
  const { catalogue } = own.broker
  const versions = new VersionList(catalogue)
  const atLeader: typeof handlerOf = (kind, handle) =>
    handlerOf(kind, (call) => {
      if (!own.seat.isLeader) throw new MqError('notLeader', `this broker does not lead ${catalogue.group}`)
      return handle(call)
    })
  return {
    ...atLeader(VERSIONS, ({ cursor }) => versions.page(cursor)),
    ...atLeader(CHECK_TRUST, ({ group }) => {
      // this broker's own copy can belong to another catalogue
      const groups = new GroupCalls(own.seat.peers, () => new EntryLog())
      return group === catalogue.group ? {} : groups.call(group, CHECK_TRUST, { group }, WAIT_MS)
    }),
    ...atLeader(ADOPT, adopter(own)),
    ...atLeader(RAISE_LEVEL, async ({ first, level }) => {
      const { state } = own.broker.store.features
      if (!catalogue.isJoined || level > (state.tableLevel ?? state.level))
        throw new MqError(
          'refused',
          `${catalogue.group} must be in a catalogue, and have feature level ${level}`,
        )
      await catalogue.change(
        (draft) => {
          const cluster = draft.get(CLUSTER, '')
          if (cluster && cluster.level < level) draft.set(CLUSTER, '', { ...cluster, first, level })
        },
        { reach: 'live' },
      )
      return {}
    }),
    ...atLeader(RESOLVE, ({ ids, resolution }) =>
      catalogue.change(
        (draft) => {
          for (const id of ids) new KeyEdit(catalogue, draft, id).resolve(resolution)
          return {}
        },
        { reach: resolution === 'check' ? 'here' : 'all' },
      ),
    ),
    ...atLeader(SET_KEEPER, async ({ isForced, keeper }) => {
      if (!catalogue.isJoined) throw new MqError('refused', `${catalogue.group} is in no catalogue`)
      await (isForced ? forceKeeper(own, keeper) : handOver(own, keeper))
      return {}
    }),
  }
}

/** An adoption can outlast a request, and continues if its command is interrupted. */
function adopter(own: Participant): (call: AdoptCall) => Promise<{ isDone: boolean }> {
  let last:
    | { readonly run: number; readonly undecided: Undecided[]; work?: Promise<void>; isDone: boolean }
    | undefined
  return async (call) => {
    const job = last?.run === call.run ? last : { run: call.run, undecided: [], isDone: false }
    last = job
    pushAll(job.undecided, call.undecided)
    if (call.undecided.length > 0) return { isDone: false }
    job.work ??= new Adoption(own).run({ ...call, undecided: job.undecided.splice(0) }).then(() => {
      job.isDone = true
    })
    await own.seat.scope.sleep(WAIT_MS, job.work)
    return { isDone: job.isDone }
  }
}
