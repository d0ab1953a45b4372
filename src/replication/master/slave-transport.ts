import { type CallTransport, supportsReplicaCalls } from '../calls/replica-calls.ts'
import { ControlKind, encodeControl } from '../stream/handshake.ts'
import type { SlaveLink } from './slave-link.ts'

/** The `ReplicaCalls` transport from a master to its admitted slaves. A slave's name is its address. */
export function slaveTransport(links: ReadonlySet<SlaveLink>): CallTransport {
  const callable = (): SlaveLink[] =>
    [...links].filter(({ member, sentEnd }) => sentEnd >= 0 && supportsReplicaCalls(member?.release))
  return {
    peers: () => callable().flatMap(({ member }) => member?.address ?? []),
    send: (address, message) => {
      const link = callable().find(({ member }) => member?.address === address)
      link?.write(encodeControl(ControlKind.CALL, message))
      return link !== undefined
    },
  }
}
