import type { MemberRule } from '../../../../auth/requests/declaration.ts'
import { FOR_LEADER, RELAYED_ON_DEMAND } from '../../../../protocol/frame/for-leader.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { commandOf } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'
import type { RequestTable } from '../requests.ts'

export const ONEWAY_FLAG = 2

export function memberRuleOf({ declarationOf }: RequestTable, header: HeaderScan): MemberRule {
  const kind = declarationOf(header.code)?.atMember ?? 'table'
  return kind === 'own' && isForLeader(header) ? 'poll' : kind
}

export function isForLeader(header: HeaderScan): boolean {
  return RELAYED_ON_DEMAND.has(header.code) && header.optionalText(FOR_LEADER) !== undefined
}

/** Whether a request commits an offset without its client waiting for the result. */
export function hasUnawaitedCommit(header: HeaderScan): boolean {
  const { code, isOneway } = header
  if (code === RequestCode.UPDATE_CONSUMER_OFFSET) return isOneway
  if (code !== RequestCode.PULL_MESSAGE && code !== RequestCode.LITE_PULL_MESSAGE) return false
  return (Number(commandOf(header, Buffer.alloc(0)).extFields.sysFlag) & PullSysFlag.COMMIT_OFFSET) !== 0
}
