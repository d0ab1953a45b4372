import type { InputOf } from '../../../../admin/option.ts'
import { counted } from '../../../../admin/output/rows.ts'
import { done, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { askHosts, type hostOptions, hostsAddress } from './host-calls.ts'

type MoveInput = InputOf<typeof hostOptions> & { readonly queue: string; readonly topic: string }

/** `ready` and `unacked` are what the queue still has. */
type MovedPart = Readonly<Record<'moved' | 'ready' | 'unacked', number>>

/** Moves as many messages as were ready at first, so that it ends even if publishers continue. */
export async function moveQueue(context: VerbContext, input: MoveInput): Promise<Output> {
  const broker = await hostsAddress(context, input)
  const ask = (max?: number): Promise<MovedPart> =>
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
      `the queue still has ${counted(left, 'message')}: stop its clients, and run the command again`,
    )
  return done(`Moved ${counted(moved, 'message')} of queue ${input.queue} into topic ${input.topic}.`, {
    moved,
    left,
  })
}
