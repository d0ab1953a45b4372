/** The topic setting that decides whether a bucket gets the messages. */
export const REMOTE_STORAGE = 'remote.storage.enable'

/** Stored beside a `remote.storage.enable=false` that was set at feature level 12. Clients neither see nor set it. */
export const LOCAL_MARK = 'ternmq.local'
