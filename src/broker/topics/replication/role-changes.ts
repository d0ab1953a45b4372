/** State of a change that an operator has requested. */
export interface ChangeProgress {
  /** Whether the broker now restarts to apply the change. If false, it is still preparing: ask again. */
  readonly isDone: boolean
  /** What the operator should know: warnings, and where files are. */
  readonly notes: readonly string[]
}

/** The commands that change this broker's role in its broker group. The `server` layer implements them. */
export interface RoleChanges {
  /**
   * Makes this slave the master.
   * @param isForced whether to do so although the master runs, which then becomes a slave; or
   *   although messages are missing here
   * @throws MqError refused with what to do instead
   */
  promote(isForced: boolean): Promise<ChangeProgress>
  /**
   * Makes this master a slave, when the slave at an address has all messages.
   * @throws MqError refused when it does not copy this master
   */
  handOver(slaveAddress: string): void
  /**
   * Lowers the stored number of replicas of this master.
   * @throws MqError refused
   */
  setReplicas(count: number): void
  /** Whether a TernMQ slave at this IP address copies this master now. */
  hasSlaveAt(ip: string): boolean
  /**
   * Makes this slave leave its master, which another slave replaces: it must confirm no more messages
   * for it.
   * @param successor the other slave; undefined if it is not known
   * @returns end of the log of this slave
   * @throws MqError busy when this broker is the master, or is about to become it
   */
  leaveMaster(master: string, successor?: { readonly address: string; readonly logEnd: number }): number
  /** Whether the sender of a request knows the secret of the cluster. */
  isMember(proof: string, master: string): boolean
  /**
   * Resynchronizes a slave that its master refuses. Messages that only this slave has are saved first.
   * @param isForced whether to do so although the master has none of the slave's messages
   * @throws MqError refused
   */
  rebuild(isForced: boolean): Promise<ChangeProgress>
}
