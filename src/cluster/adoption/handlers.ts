import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import {
  ADOPT_GROUP,
  type AdoptCall,
  CHECK_TRUST,
  LIST_VERSIONS,
  RAISE_LEVEL,
  RESOLVE_DISPUTES,
  SET_KEEPER,
  type UndecidedKey,
} from '../../protocol/catalogue/adoption.ts'
import { handlerOf } from '../../protocol/catalogue/calls.ts'
import { CLUSTER, SPANNING_LEVEL } from '../../protocol/catalogue/cluster.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import { GroupCalls } from '../catalogue/group-calls.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { Adoption } from './adoption.ts'
import { forceKeeper, handOver } from './keeper-change.ts'
import { KeyConflictEdit } from './key-edit.ts'
import { VersionList } from './versions.ts'

/** Longest wait before responding. It is shorter than the timeout of the CLI command. */
const WAIT_MS = 1500

/** Handlers for `cluster upgrade`, `cluster resolve`, and the commands that change the catalogue keeper. */
export function adoptionHandlers(own: CatalogueParticipant): HandlersByCode {
  const { catalogue } = own.broker
  const versions = new VersionList(catalogue)
  const atLeader: typeof handlerOf = (kind, handle) =>
    handlerOf(kind, (call) => {
      if (!own.membership.isLeader)
        throw new MqError('notLeader', `this broker does not lead ${catalogue.group}`)
      return handle(call)
    })
  return {
    ...atLeader(LIST_VERSIONS, ({ cursor }) => versions.page(cursor)),
    ...atLeader(CHECK_TRUST, ({ group }) => {
      // Pass an empty catalogue copy, because this broker's own copy can belong to another catalogue.
      const groups = new GroupCalls(own.membership.peers, () => new EntryLog())
      return group === catalogue.group ? {} : groups.call(group, CHECK_TRUST, { group }, WAIT_MS)
    }),
    ...atLeader(ADOPT_GROUP, adoptHandler(own)),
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
          if (cluster && cluster.level < level)
            draft.set(CLUSTER, '', {
              ...cluster,
              first: cluster.level < SPANNING_LEVEL ? first : cluster.first,
              level,
            })
        },
        { reach: 'live' },
      )
      return {}
    }),
    ...atLeader(RESOLVE_DISPUTES, ({ ids, resolution }) =>
      catalogue.change(
        (draft) => {
          for (const id of ids) new KeyConflictEdit(catalogue, draft, id).resolve(resolution)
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

/** Returns the ADOPT handler. An adoption can outlast a request, and continues if the command is interrupted. */
function adoptHandler(own: CatalogueParticipant): (call: AdoptCall) => Promise<{ isDone: boolean }> {
  let last:
    | { readonly run: number; readonly undecided: UndecidedKey[]; work?: Promise<void>; isDone: boolean }
    | undefined
  return async (call) => {
    const job = last?.run === call.run ? last : { run: call.run, undecided: [], isDone: false }
    last = job
    pushAll(job.undecided, call.undecided)
    if (call.undecided.length > 0) return { isDone: false }
    job.work ??= new Adoption(own).run({ ...call, undecided: job.undecided.splice(0) }).then(() => {
      job.isDone = true
    })
    await own.membership.scope.sleep(WAIT_MS, job.work)
    return { isDone: job.isDone }
  }
}
