/* What both models share. A search gets its settings from the environment, so that one compiled
 * verifier serves all of them. */

mtype = { Fence, FenceOrDetached, Lease };

mtype protection;
mtype without; /* the rule that this search breaks, or 0 */
mtype target;  /* the only property or event that this search looks for; 0 means all properties */
byte takes;    /* how many more times the group may be taken */

#define NONE 3
#define me   _pid /* the members are 0, 1 and 2 */

/* rule(R, cond) is cond, and keeps(R) is true, except in the search that breaks R. */
#define setting(name)        c_code { now.name = atoi(getenv(#name)); }
#define keeps(name)          (without != name)
#define rule(name, cond)     (without == name || (cond))
#define when(cond, action)   if :: cond -> action :: else fi
#define each(i, action)      i = 0; action; i = 1; action; i = 2; action; i = 0
#define spend(bound)         when(bound < 255, bound--) /* 255 means no limit */
#define log(text)            printf("> %d ", me); printf(text); printf("\n")
#define found(name)          printf("> found "); printf(#name); printf("\n"); assert(false)
#define property(name, cond) when((target == 0 || target == name) && !(cond), found(name))
#define event(name, cond)    when(target == name && (cond), found(name))

/* A step is indivisible, and any step that is possible may come next, or never. So every search
 * includes dead and frozen daemons, and partitions of any shape and length. */
#define step(cond, action)   d_step { cond -> action }
