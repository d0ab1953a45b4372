import { type CallTransport, takesCalls } from '../calls/replica-calls.ts'
import { ControlKind, encodeControl } from '../stream/handshake.ts'
import type { SlaveLink } from './slave-link.ts'

/** Carries calls between a master and the slaves that it has admitted. Their names are their addresses. */
export function slaveTransport(links: ReadonlySet<SlaveLink>): CallTransport {
  const callable = (): SlaveLink[] =>
    [...links].filter(({ member, sentEnd }) => sentEnd >= 0 && takesCalls(member?.release))
  return {
    peers: () => callable().flatMap(({ member }) => member?.address ?? []),
    send: (address, message) => {
      const link = callable().find(({ member }) => member?.address === address)
      link?.write(encodeControl(ControlKind.CALL, message))
      return link !== undefined
    },
  }
}
