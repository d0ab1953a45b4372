import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Host } from '#ternmq/base/host.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Notes } from '../schedule-kind.ts'
import { LinkLost } from './link.ts'

/** State shared by all clients. */
export interface Stage extends Notes {
  readonly hosts: () => readonly string[]
  isSending: boolean
  /** Whether the brokers have recovered from all faults. Consumers then stay, so that no new one hides a stall. */
  isCalm: boolean
  /** The first error of a client. It ends the schedule. */
  failure: unknown
}

/** Opens a link to a broker, does the work, and drops the link. */
export type Use<Link> = <Result>(
  host: Host,
  address: string,
  work: (link: Link) => Promise<Result>,
) => Promise<Result>

/** Repeats a session at any of the brokers. */
export async function repeat<Link>(
  machine: ClientMachine,
  stage: Stage,
  use: Use<Link>,
  session: (link: Link) => Promise<void>,
): Promise<void> {
  for (
    const { host, process, random } = machine;
    !process.isDead;
    await machine.pause(100 + randomBelow(random, 400))
  ) {
    const hosts = stage.hosts()
    const address = hosts[randomBelow(random, hosts.length)] as string
    const mustLast = stage.isCalm
    let isOpen = false
    await use(host, address, (link) => {
      isOpen = true
      return session(link)
    }).catch((error: Error) => {
      host.log.debug({ address, error: error.message }, 'the connection has ended')
      // a slave refuses clients
      if (!(error instanceof LinkLost) || (mustLast && isOpen)) stage.failure ??= error
    })
  }
}

/** Whether a consumer keeps its connection for another round. */
export function stays(machine: ClientMachine, { isCalm }: Stage): boolean {
  return isCalm || !machine.happens(0.04)
}
