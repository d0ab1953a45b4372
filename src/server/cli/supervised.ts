import { catchUpProblem } from '../../monitoring/sync-problem.ts'
import type { ProcessServers } from '../system/process-servers.ts'
import {
  type BrokerUpdate,
  type MessageToSupervisor,
  READINESS_QUERY,
  RECOVERING_REASON,
  STARTING_REASON,
} from '../system/supervisor-messages.ts'
import type { System } from '../system/system.ts'

/** Why clients cannot use the servers of this process. Undefined if they can. */
export function problemOf({
  isReady,
  isRecovering,
  listeners,
  refusal,
  registrationProblem,
}: System): string | undefined {
  if (isRecovering) return RECOVERING_REASON
  return refusal ?? registrationProblem ?? (isReady ? listeners?.holdReason : STARTING_REASON)
}

/** Sends a message to the supervisor. Resolves when it is sent, or at once without a supervisor. */
export function sendToSupervisor(message: MessageToSupervisor): Promise<void> {
  return new Promise((resolve) => {
    // Ignore a send error: it means that the supervisor has exited, and then `disconnect` stops this broker.
    if (process.send) process.send(message, undefined, undefined, () => resolve())
    else resolve()
  })
}

/** Handles the supervisor's messages: applies its updates, and answers whether clients can use this broker. */
export function answerSupervisor(servers: ProcessServers): void {
  process.on('message', (message: typeof READINESS_QUERY | BrokerUpdate) => {
    if (message !== READINESS_QUERY) return servers.update(message)
    const { system } = servers
    const isLeader = system.broker?.role.isSlave === false
    const registrations = system.broker?.registrations() ?? []
    const cpu = process.cpuUsage()
    const usage = { cpuUs: cpu.user + cpu.system, residentBytes: process.memoryUsage.rss() }
    void sendToSupervisor({
      problem: problemOf(system) ?? '',
      catchUpProblem: catchUpProblem(system.broker),
      isLeader,
      isUnregistered: registrations.length > 0 && !registrations.some(({ isRegistered }) => isRegistered),
      isWaiting: system.isWaitingForCatalogue,
      usage,
    })
  })
}
