/** The group of which every node of the cluster has a replica. */
export const MAIN_GROUP = 1;
