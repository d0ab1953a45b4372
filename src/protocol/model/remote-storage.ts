/** The topic setting that decides whether a bucket gets the messages. */
export const REMOTE_STORAGE = 'remote.storage.enable'

/** Hidden topic setting, stored beside a `remote.storage.enable=false` that was set at feature level 12. */
export const LOCAL_MARK = 'ternmq.local'
