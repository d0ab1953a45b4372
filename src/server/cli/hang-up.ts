/** The facts about a process that decide whether SIGHUP stops it or reloads its files. */
export interface HangUpState {
  readonly platform: string
  /** Whether a supervisor has started the process. */
  readonly isSupervised: boolean
  /** The state of the terminal to which the process logs. */
  readonly terminal: 'none' | 'open' | 'closed'
  /** Whether the process has certificates or an account file to reload. */
  readonly canReload: boolean
}

/**
 * Whether SIGHUP stops a server instead of reloading its files. A server under `nohup` or a service manager must
 * survive the signal, but one in a terminal must end with the terminal.
 */
export function stopsAtHangUp({ canReload, isSupervised, platform, terminal }: HangUpState): boolean {
  // Windows sends SIGHUP only when the console is closed.
  if (platform === 'win32') return true
  // The supervisor also gets the terminal's signal, and stops its brokers itself.
  if (isSupervised) return false
  return terminal === 'closed' || (terminal === 'open' && !canReload)
}
