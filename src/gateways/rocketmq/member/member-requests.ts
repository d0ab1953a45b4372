import type { HandlerFamily, Request } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'

/** Changes of a Raft group that an operator requests from its leader. They throw MqError refused or busy. */
export interface MemberChanges {
  /** Begins to hand the leadership to a member. */
  transfer(name: string): void
  remove(name: string): void
}

/** @param check throws if the sender of a request may not change the group */
export function memberHandlers(changes: MemberChanges, check: (request: Request) => void): HandlerFamily {
  return {
    [RequestCode.TERN_TRANSFER_LEADER]: (request) => {
      check(request)
      changes.transfer(request.text('name'))
      return {}
    },
    [RequestCode.TERN_REMOVE_MEMBER]: (request) => {
      check(request)
      changes.remove(request.text('name'))
      return {}
    },
  }
}
