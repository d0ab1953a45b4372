import type { InputOf } from '../../../../admin/option.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { done, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { askHosts, hostsAddress, type vhostOptions } from './vhost-calls.ts'

type MoveInput = InputOf<typeof vhostOptions> & { readonly queue: string; readonly topic: string }

/** The result of one move request. `ready` and `unacked` count the messages left in the queue. */
type MoveProgress = Readonly<Record<'moved' | 'ready' | 'unacked', number>>

/** Moves only as many messages as were ready at the start, so the move ends even if publishers continue. */
export async function moveQueue(context: VerbContext, input: MoveInput): Promise<Output> {
  const broker = await hostsAddress(context, input)
  const ask = (max?: number): Promise<MoveProgress> =>
    askHosts(context, amqpCalls.TERN_MOVE_QUEUE, { ...input, broker, max })
  let part = await ask()
  let { moved } = part
  const total = moved + part.ready
  while (moved < total && part.ready > 0 && !context.signal.aborted) {
    context.progress(moved, total, 'messages')
    part = await ask(total - moved)
    moved += part.moved
  }
  const left = part.ready + part.unacked
  if (left > 0)
    context.warn(
      `the queue still has ${countText(left, 'message')}: stop its clients, and run the command again`,
    )
  return done(`Moved ${countText(moved, 'message')} of queue ${input.queue} into topic ${input.topic}.`, {
    moved,
    left,
  })
}
