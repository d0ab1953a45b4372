/** What a machine has. */
export interface MachineFacts {
  /** Within the limit of the container, so it can have a fraction. */
  readonly cores: number
  /** Share of all cores that other programs are using. */
  readonly busyShare: number
  readonly memoryBytes: number
  /** The folder whose disk is measured. */
  readonly dir: string
  readonly diskBytes: number
  readonly freeBytes: number
  /** Whether the files of `dir` are only in memory. */
  readonly isDiskInMemory: boolean
  /** The fastest network interface. Undefined if the system states no speed, as in most virtual machines. */
  readonly link: { readonly name: string; readonly mbit: number } | undefined
}
