openapi: 3.0.3
info:
  title: Quorate's locks over HTTP
  version: "1"
  description: >-
    Each node serves leases on its ordinary port. A lease is a lock that belongs to no connection, and ends by itself.
    The guide is docs/guide/locks-over-http.md. Later releases may add fields to replies. In a body, null means
    absent, and a repeated field is refused. Each GET also works as HEAD.
  license: { name: MIT }
servers:
  - url: http://127.0.0.1:7401
    description: Any node. With TLS, the scheme is https.
security:
  - token: []
  - {}
paths:
  /v1/lock/acquire:
    post:
      operationId: acquire
      summary: Takes a lease, and waits for it if waitMs is set.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/Acquire" } } }
      responses:
        "200":
          description: The lease is granted.
          content: { application/json: { schema: { $ref: "#/components/schemas/Lease" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "408": { $ref: "#/components/responses/TooSlow" }
        "409": { $ref: "#/components/responses/Busy" }
        "410": { $ref: "#/components/responses/Lost" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "422": { $ref: "#/components/responses/OtherTerms" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /v1/lock/extend:
    post:
      operationId: extend
      summary: Lets a lease last at least ttlMs from now. It never shortens it, and keeps the fencing token.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/Extend" } } }
      responses:
        "200":
          description: The lease is extended.
          content: { application/json: { schema: { $ref: "#/components/schemas/Lease" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "408": { $ref: "#/components/responses/TooSlow" }
        "410": { $ref: "#/components/responses/Lost" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /v1/lock/release:
    post:
      operationId: release
      summary: Frees the locks of a lease at once.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/Release" } } }
      responses:
        "200":
          description: The lease has ended, now or before.
          content: { application/json: { schema: { $ref: "#/components/schemas/ReleaseResult" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "408": { $ref: "#/components/responses/TooSlow" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /v1/lock/withdraw:
    post:
      operationId: withdraw
      summary: Ends the request with a requestId, whether it waits, is granted, or has not arrived yet.
      description: A caller that gives up should withdraw, unless each copy of its acquire was answered. It may be repeated.
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/Withdraw" } } }
      responses:
        "200":
          description: The request has ended, now or before.
          content: { application/json: { schema: { $ref: "#/components/schemas/WithdrawResult" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "408": { $ref: "#/components/responses/TooSlow" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "422": { $ref: "#/components/responses/OtherTerms" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /v1/lock/describe:
    get:
      operationId: describe
      summary: Lists the holders and waiters of a lock. With knownToken and waitMs, it first waits for another holder.
      parameters:
        - { name: lock, in: query, required: true, schema: { $ref: "#/components/schemas/Name" } }
        - name: knownToken
          in: query
          description: The last holderToken that the caller saw. Only together with waitMs.
          schema: { type: integer, format: int64, minimum: 0 }
        - name: waitMs
          in: query
          description: >-
            The reply comes as soon as holderToken differs from knownToken, and otherwise after this time. Only together
            with knownToken.
          schema: { type: integer, minimum: 0, maximum: 300000 }
      responses:
        "200":
          description: The lock. A free one has no holders.
          content: { application/json: { schema: { $ref: "#/components/schemas/Description" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /v1/lock/validate:
    get:
      operationId: validate
      summary: Says whether a lock is held under a fencing token. The holder may lose it right after the reply.
      parameters:
        - { name: lock, in: query, required: true, schema: { $ref: "#/components/schemas/Name" } }
        - { name: token, in: query, required: true, schema: { type: integer, format: int64, minimum: 0 } }
      responses:
        "200":
          description: The answer.
          content: { application/json: { schema: { $ref: "#/components/schemas/Validity" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "405": { $ref: "#/components/responses/WrongMethod" }
        "429": { $ref: "#/components/responses/TooMany" }
        "503": { $ref: "#/components/responses/Unavailable" }
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: >-
        A token whose --lock covers each lock of the request. Without the header Authorization, a client certificate of
        the cluster counts instead. Nodes without TLS and tokens need neither.
  responses:
    BadRequest:
      description: The body is not JSON, or a field is missing, unknown, repeated or invalid.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    Unauthorized:
      description: The token is missing or unknown.
      headers:
        WWW-Authenticate: { required: true, schema: { type: string } }
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    Forbidden:
      description: The token does not cover a lock, or the web page or host name is foreign.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    WrongMethod:
      description: The path needs another method.
      headers:
        Allow: { required: true, schema: { type: string } }
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    TooSlow:
      description: The body did not arrive within 5 s.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    Busy:
      description: The lock was not granted within waitMs. The reason is lock-busy. This does not end the request.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    Lost:
      description: >-
        The lease or the request has ended (lease-ended), or was revoked (lock-revoked). To ask again, draw a new
        requestId.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    TooLarge:
      description: The body has more than 32 KiB.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    OtherTerms:
      description: >-
        The requestId was used with other terms, another token or another owner (key-reused), or the semaphore has
        another size.
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    TooMany:
      description: A limit of the caller, the node or the cluster is reached.
      headers:
        Retry-After: { required: true, description: In seconds., schema: { type: integer } }
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
    Unavailable:
      description: The node starts, stops or has no quorum, or the cluster takes no such write now.
      headers:
        Retry-After: { required: true, description: In seconds., schema: { type: integer } }
      content: { application/json: { schema: { $ref: "#/components/schemas/LockError" } } }
  schemas:
    Name:
      type: string
      minLength: 1
      maxLength: 256
      description: The name of a lock. Its length counts UTF-16 code units.
    Id:
      type: string
      minLength: 1
      description: Lets its holder extend and release the lease. Keep it out of URLs and logs.
    Token:
      type: integer
      format: int64
      minimum: 1
      description: The fencing token. It exceeds that of each earlier holder that this one excludes.
    Mode: { type: string, enum: [exclusive, shared, permits] }
    Permits:
      type: object
      nullable: true
      description: Takes permits of a semaphore. All callers must give the same size.
      additionalProperties: false
      required: [take, of]
      properties:
        take: { type: integer, minimum: 1, maximum: 1000000, description: At most the size. }
        of: { type: integer, minimum: 1, maximum: 1000000, description: The size of the semaphore. }
    Acquire:
      type: object
      additionalProperties: false
      required: [lock, ttlMs]
      properties:
        # It has no type, because generators turn a union of a string and an array into code that fails.
        lock:
          description: >-
            A name of 1 to 256 characters, or a list of 1 to 16 different names, which are granted together or not at
            all.
          example: report
        ttlMs:
          type: integer
          minimum: 100
          maximum: 86400000
          description: For how many milliseconds the lease lasts unless it is extended.
        waitMs:
          type: integer
          nullable: true
          minimum: 0
          maximum: 300000
          default: 0
          description: For how long to wait in the queue. A caller that disconnects leaves it.
        shared:
          type: boolean
          nullable: true
          default: false
          description: Takes a shared lock. Not together with permits.
        permits: { $ref: "#/components/schemas/Permits" }
        delayMs:
          type: integer
          nullable: true
          minimum: 0
          maximum: 60000
          default: 1000
          description: For how long nobody gets the lock after the lease has expired.
        owner:
          type: string
          nullable: true
          minLength: 1
          maxLength: 256
          description: What listings show as the holder. The default has the name of the token, and the caller's address.
        requestId:
          type: string
          nullable: true
          pattern: ^[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){4}[0-9a-fA-F]{8}$
          description: >-
            A new random UUID; one that cannot be random, or is part of a lock's name, is refused. All copies of a
            request with this requestId share one place in the queue, and get the same lease. They need the same token
            and the same owner. The request ends with its lease, or when it is withdrawn. For an hour, later copies then
            get the status 410. Keep it as secret as the id.
    Extend:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: { $ref: "#/components/schemas/Id" }
        ttlMs:
          type: integer
          nullable: true
          minimum: 100
          maximum: 86400000
          description: The default is the ttlMs of the acquisition.
    Withdraw:
      type: object
      description: The fields, and the token, must be exactly those of the acquire.
      additionalProperties: false
      required: [lock, requestId]
      properties:
        lock: { description: A name or a list of names., example: report }
        requestId:
          type: string
          pattern: ^[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){4}[0-9a-fA-F]{8}$
        owner: { type: string, nullable: true, minLength: 1, maxLength: 256 }
    Release:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: { $ref: "#/components/schemas/Id" }
    Lease:
      type: object
      required: [id, token, locks, validMs]
      properties:
        id: { $ref: "#/components/schemas/Id" }
        token: { $ref: "#/components/schemas/Token" }
        locks: { type: array, items: { $ref: "#/components/schemas/Name" }, description: Sorted by name. }
        validMs:
          type: integer
          minimum: 0
          description: For how long the caller may rely on the locks, counted from before it sent this request.
    ReleaseResult:
      type: object
      required: [released]
      properties:
        released: { type: boolean, description: False if the lease had ended before. }
    WithdrawResult:
      type: object
      required: [withdrawn]
      properties:
        withdrawn: { type: boolean, description: False if the request neither waited nor held the lock. }
    Validity:
      type: object
      required: [valid]
      properties:
        valid: { type: boolean }
    Description:
      type: object
      description: In an idle cluster, the times are those of up to 2 s ago.
      required: [lock, holderToken, permitsMax, holders, holderCount, waiters, waiterCount]
      properties:
        lock: { $ref: "#/components/schemas/Name" }
        holderToken:
          type: integer
          format: int64
          minimum: 0
          description: The fencing token of the oldest holder that is not lost; 0 if there is none.
        permitsMax: { type: integer, minimum: 0, description: The size of the semaphore; 0 for other locks. }
        holders: { type: array, items: { $ref: "#/components/schemas/Holder" }, description: The oldest 16. }
        holderCount: { type: integer, minimum: 0 }
        waiters: { type: array, items: { $ref: "#/components/schemas/Waiter" }, description: The first 16. }
        waiterCount: { type: integer, minimum: 0 }
    Holder:
      type: object
      required: [owner, mode, permits, state, token, isLease, heldMs, remainingMs]
      properties:
        owner: { type: string, description: Its first 256 bytes. }
        mode: { $ref: "#/components/schemas/Mode" }
        permits: { type: integer, minimum: 0 }
        state:
          type: string
          enum: [held, revoked, lost]
          description: A lost lock stays closed until its lock delay is over.
        token: { $ref: "#/components/schemas/Token" }
        isLease: { type: boolean, description: False if the lock belongs to the session of a client. }
        heldMs: { type: integer, format: int64, minimum: 0, description: The time since the grant. }
        remainingMs:
          type: integer
          nullable: true
          minimum: 0
          description: The time until this state ends; null if it lasts as long as the holder's session.
    Waiter:
      type: object
      required: [owner, mode, permits, waitedMs]
      properties:
        owner: { type: string, description: Its first 256 bytes. }
        mode: { $ref: "#/components/schemas/Mode" }
        permits: { type: integer, minimum: 0 }
        waitedMs: { type: integer, format: int64, minimum: 0 }
    LockError:
      type: object
      required: [code, reason, outcome, message]
      properties:
        code: { type: string, description: A stable code of docs/reference/errors.md. }
        reason: { type: string, nullable: true, description: Tells apart errors with the same code. }
        # It is not an enum, because the C# clients of NSwag cannot parse a member with a hyphen.
        outcome:
          type: string
          pattern: ^(applied|not-applied|unknown)$
          description: "Whether the request has taken effect: applied, not-applied or unknown."
        message: { type: string, description: "What has failed, and what to do. It may change between releases." }
