/** Arguments shared by all commands that run without a broker. */
export interface CommandBase {
  /** The settings file given with `-c`. */
  readonly configFile: string | undefined
  /** Settings given as command-line flags, by name. */
  readonly flags: Readonly<Record<string, string>>
  readonly bytesPerSecond: number | undefined
}

/** The command-line options of `ternmq restore`. */
export interface RestoreChoices {
  readonly acceptsDamage: boolean
  readonly leavesCatalogue: boolean
  readonly passwordKeys: readonly string[]
  readonly leavesUsers: boolean
}

/** What `ternmq backup` or `ternmq restore` is asked to do. */
export type BackupCommand = CommandBase & {
  /** The folder or URL of the backups. */
  readonly place: string
  readonly isUrl: boolean
} & (
    | { readonly kind: 'backup'; readonly keep: number }
    | { readonly kind: 'check' | 'list' }
    | ({ readonly kind: 'restore'; readonly number: number | undefined } & RestoreChoices)
  )

type Names = readonly string[] | undefined

/** What `ternmq tier` is asked to do. */
export type TierCommand = CommandBase &
  (
    | ({ readonly kind: 'replace'; readonly brokerNames: Names; readonly isDryRun: boolean } & RestoreChoices)
    | { readonly kind: 'take-over'; readonly acceptsLoss: boolean; readonly isDryRun: boolean }
    | { readonly kind: 'verify'; readonly brokerNames: Names; readonly isFull: boolean }
  )

export type OfflineCommand = BackupCommand | TierCommand

/** The result of a command, for people and for `--json`. */
export interface BackupOutcome {
  readonly lines: readonly string[]
  readonly record: object
  /** Damage that the command has found. */
  readonly problems: readonly string[]
  /** Damage that an earlier backup has already reported. */
  readonly knownProblems: readonly string[]
}

/** How a backup or restore command prints notices and progress, and learns that the user has interrupted it. */
export interface BackupTerminal {
  readonly notify: (text: string) => void
  readonly signal: AbortSignal
  readonly onProgress: (doneBytes: number, totalBytes: number, about: string) => void
}
