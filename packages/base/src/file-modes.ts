/** Quorate creates each file with this mode, so that other users cannot read it whatever the umask. */
export const PRIVATE_FILE_MODE = 0o600;

/** The mode of each folder that Quorate creates for data or keys. */
export const PRIVATE_FOLDER_MODE = 0o700;
