import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { benchDir } from '../measure/paths.ts'
import { groupCommands } from '../peer/raft-members.ts'
import type { ServerPlan } from '../peer/server-plan.ts'

/** While this file exists, each sync of a member takes a second longer. */
export function slowSyncPath({ processes }: ServerPlan, member: string): string {
  return join(processes.dir, `${member}.slow`)
}

/** Compiles slow-sync.c with cc, and lets the members of a group load it. */
export function withSlowSync(plan: ServerPlan): ServerPlan {
  const library = join(plan.processes.dir, 'slow-sync.so')
  const source = join(benchDir, 'failover/slow-sync.c')
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, source], { stdio: ['ignore', 2, 2] })
  const members = plan.commands.slice(1).map((command) => ({
    ...command,
    env: { ...command.env, LD_PRELOAD: library, SLOW_SYNC: slowSyncPath(plan, command.name) },
  }))
  return { ...plan, commands: groupCommands(plan.commands[0], members) }
}
