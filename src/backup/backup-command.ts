/** What `ternmq backup` or `ternmq restore` is asked to do. */
export type BackupCommand = {
  /** The folder of the backups. */
  readonly dir: string
  /** The file of `-c`. */
  readonly configFile: string | undefined
  /** Settings by name. */
  readonly flags: Readonly<Record<string, string>>
  readonly bytesPerSecond: number | undefined
} & (
  | { readonly kind: 'backup'; readonly keep: number }
  | { readonly kind: 'check' | 'list' }
  | {
      readonly kind: 'restore'
      readonly number: number | undefined
      readonly acceptsDamage: boolean
      readonly leavesCatalogue?: boolean
    }
)

/** The result of a command, for people and for `--json`. */
export interface BackupOutcome {
  readonly lines: readonly string[]
  readonly record: object
  /** Damage that the command has found. */
  readonly problems: readonly string[]
  /** Damage that a backup has reported before. */
  readonly knownProblems: readonly string[]
}

/** What a command gets from the terminal. */
export interface BackupTerminal {
  readonly signal: AbortSignal
  readonly onProgress: (doneBytes: number, totalBytes: number, about: string) => void
}
