/** The CPU, memory, disk and network resources of a machine. */
export interface MachineFacts {
  /** CPU cores within the container's limit, so the number can be fractional. */
  readonly cores: number
  /** Fraction of all CPU time that other programs are using. */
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
