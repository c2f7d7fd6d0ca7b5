openapi: 3.1.0
info:
  title: glm-agent
  version: "1"
  description: >-
    The HTTP interface of an agent. Every agent answers, leader or not, with or without a quorum. `x-role` is the role
    that an operation needs; Deploy/Guide/access.md explains the roles. control.md explains events, restarts, metrics
    and checks.
servers:
  - {url: "http://127.0.0.1:7601", description: The HTTP port. The setting http_listen has its address.}
  - {url: "http://agent", description: "The control socket: curl --unix-socket /run/glm-agent/agent.sock"}
security: [{}, {token: []}, {browser: []}]

paths:
  /:
    get:
      x-role: view
      summary: The web page
      responses:
        "200": {description: The page., content: {text/html: {}}}
  /page.css:
    get:
      x-role: view
      summary: The style sheet of the page
      responses:
        "200": {description: The style sheet., content: {text/css: {}}}
  /page.js:
    get:
      x-role: view
      summary: The script of the page
      responses:
        "200": {description: The script., content: {text/javascript: {}}}
  /healthz:
    get:
      x-role: monitor
      summary: Whether the agent runs
      description: The answer does not depend on the leader, the quorum or the engines.
      responses:
        "200": {description: The event loop of the agent runs., content: {text/plain: {}}}
  /readyz:
    get:
      x-role: monitor
      summary: Whether clients should send requests
      description: >-
        The answer is 200 if `serving` of the status is true. It is also 200 if `serving` is unknown and the agent knows
        a plan, because engines continue to serve without a leader. Otherwise it is 503 with the reason.
      responses:
        "200": {description: Send requests., content: {text/plain: {}}}
        default: {$ref: "#/components/responses/Refused"}
  /metrics:
    get:
      x-role: monitor
      summary: Metrics for Prometheus
      responses:
        "200": {description: The text format 0.0.4 of Prometheus., content: {text/plain: {}}}
  /v1/targets:
    get:
      x-role: monitor
      summary: All nodes, also the dead ones, for the HTTP service discovery of Prometheus
      description: The port is that of this agent's `http_listen`. If it is off, the answer is 404.
      responses:
        "200":
          description: One entry for each node.
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/ScrapeTarget"}}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/status:
    get:
      x-role: view
      summary: The cluster as this node knows it
      description: The answer also contains state that the leader has not confirmed lately. `age_seconds` is its age.
      parameters:
        - $ref: "#/components/parameters/confirmed"
      responses:
        "200":
          description: The status.
          content: {application/json: {schema: {$ref: status.schema.json}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/members:
    get:
      x-role: view
      summary: The nodes and the leader
      parameters:
        - $ref: "#/components/parameters/confirmed"
      responses:
        "200":
          description: The members of the status.
          content: {application/json: {schema: {$ref: "#/components/schemas/Members"}}}
        default: {$ref: "#/components/responses/Refused"}
    post:
      x-role: change
      summary: Change the nodes of the cluster, or which of them votes or leads
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/MembersOrder"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/plan:
    get:
      x-role: view
      summary: The committed plan, with every address and port
      parameters:
        - $ref: "#/components/parameters/confirmed"
      responses:
        "200":
          description: Before the first plan, `profile` is null, `epoch` is 0 and `groups` is empty.
          content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/problems:
    get:
      x-role: view
      summary: Everything that is wrong now, in the sentences of `glm-agent why`
      responses:
        "200":
          description: Errors come first. A group that starts normally has no problem.
          content: {application/json: {schema: {$ref: "#/components/schemas/Problems"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/why:
    get:
      x-role: view
      summary: The reason for the state of a group
      parameters:
        - name: group
          in: query
          required: true
          schema: {type: string}
          description: The name of a group, or `router`.
      responses:
        "200":
          description: The part of the status that concerns the group.
          content: {application/json: {schema: {$ref: "#/components/schemas/Why"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/deployment:
    get:
      x-role: change
      summary: The replicated deployment
      description: >-
        The environment of a profile may contain secrets. The answer is 404 if there is no such deployment yet.
      parameters:
        - name: revision
          in: query
          schema: {type: integer, minimum: 1}
          description: Return the deployment of this revision. The default is the one in force.
        - name: wanted
          in: query
          schema: {type: boolean}
          description: While a fallback runs, return the deployment that it stands for.
        - name: before
          in: query
          schema: {type: boolean}
          description: >-
            Return the deployment that `glm-agent apply --undo` restores. It is the last one that was replaced. During a
            rollout it is the one that the remaining groups still run.
      responses:
        "200":
          description: The deployment.
          content: {application/json: {schema: {$ref: "#/components/schemas/Deployment"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/state:
    get:
      x-role: change
      summary: The replicated state, for the previews of `glm-agent apply` and `maintain`
      responses:
        "200":
          description: The state as in a snapshot (wire.cddl), in hexadecimal digits, without keys and join tokens.
          content:
            application/json:
              schema: {type: object, required: [cbor, revoked, removed],
                       properties: {cbor: {type: string}, revoked: {type: array, items: {type: string}},
                                    removed: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/revisions:
    get:
      x-role: read
      summary: The history of the deployment
      responses:
        "200":
          description: The revisions that the cluster keeps, oldest first. The last one is in force.
          content: {application/json: {schema: {$ref: "#/components/schemas/Revisions"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/events:
    get:
      x-role: view
      summary: The events, oldest first
      parameters:
        - name: after
          in: query
          schema: {type: integer, minimum: 0, default: 0}
          description: Return only events with a higher sequence number.
        - name: follow
          in: query
          schema: {$ref: "#/components/schemas/Switch"}
          description: Keep the stream open, and send new events when they are committed.
      responses:
        "200":
          description: One event per line.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/Event"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/restarts:
    get:
      x-role: view
      summary: The last 200 restarts, and the repairs of each group
      responses:
        "200":
          description: The restarts are in the order in which their generations ended.
          content: {application/json: {schema: {$ref: "#/components/schemas/Restarts"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/redacted/status:
    get:
      x-role: read
      summary: The status for a bundle, as the role `view` gets it
      responses:
        "200":
          description: The status without the text of engines.
          content: {application/json: {schema: {$ref: status.schema.json}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/redacted/why:
    get:
      x-role: read
      summary: The reason for the state of a group, for a bundle
      description: >-
        The answer of the role `view`, with the known phrases of the log lines of the last failure. `<cut:N>` stands for
        N other bytes.
      parameters:
        - name: group
          in: query
          required: true
          schema: {type: string}
          description: The name of a group, or `router`.
      responses:
        "200":
          description: The part of the status that concerns the group.
          content: {application/json: {schema: {$ref: "#/components/schemas/Why"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/redacted/events:
    get:
      x-role: read
      summary: The events for a bundle, as the role `view` gets them
      responses:
        "200":
          description: One event per line.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/Event"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/logs:
    get:
      x-role: read
      summary: The last lines of the log of a shard, or of all ranks of a group
      parameters:
        - name: shard
          in: query
          required: true
          schema: {type: string}
          description: >-
            A group (`decode-0`, `router`), a rank of the newest generation (`prefill-0/1`), or a shard
            (`prefill-0.g3.r1`). For a rank that was never started, the answer is 404. `agent/NODE` gives the last 24
            KiB that this agent has logged since its start.
        - name: lines
          in: query
          schema: {type: integer, minimum: 0, maximum: 100000, default: 50}
          description: The number of lines.
        - name: since
          in: query
          schema: {$ref: "status.schema.json#/$defs/time"}
          description: >-
            Omit last lines that are older. Engines write local time, and the agent assumes its own time zone.
        - name: follow
          in: query
          schema: {$ref: "#/components/schemas/Switch"}
          description: >-
            Continue with new lines over every stop and start of the group. Wait for a missing log and for an
            unreachable node. The stream ends when the deployment no longer has the group.
      responses:
        "200":
          description: The lines.
          headers:
            Tail-Bytes: {schema: {type: integer}, description: The size of the last lines. The rest of the body is new.}
            Ranks: {schema: {type: integer}, description: The number of ranks whose lines are merged.}
          content: {text/plain: {}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/doctor:
    get:
      x-role: read
      summary: Examine every node
      description: The doctor changes, resets and ends nothing. The parameter needs the role change.
      parameters:
        - name: preflight
          in: query
          schema: {$ref: "#/components/schemas/Switch"}
          description: >-
            The SGLang of each node also parses its planned commands, in the environment of the engines and within 120
            s. This is part of check 7. Nothing is started.
      responses:
        "200":
          description: Lines of progress, and then one line with the result.
          content:
            application/x-ndjson:
              schema: {oneOf: [{$ref: "#/components/schemas/Progress"}, {$ref: "#/components/schemas/Examination"}]}
        default: {$ref: "#/components/responses/Refused"}
  /v1/inventory:
    get:
      x-role: read
      summary: The last inventory that a node has sent to the leader
      parameters:
        - {name: node, in: query, required: true, schema: {type: string}}
      responses:
        "200":
          description: The node may be down now.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KnownInventory"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/restart:
    post:
      x-role: change
      summary: Replace the generation of a group by the next one, with a fresh restart budget
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order", required: [group]}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/stop:
    post:
      x-role: change
      summary: Stop a group or the deployment. The agents continue to run
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/start:
    post:
      x-role: change
      summary: Let a group or the deployment run again
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/cordon:
    post:
      x-role: change
      summary: Give a node no new ranks. It keeps those that it has
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/drain:
    post:
      x-role: change
      summary: Cordon nodes, and replace the groups that have a rank there
      description: >-
        If no other node can take a rank, the answer is 503 and nothing changes. With `force`, its group stops.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/uncordon:
    post:
      x-role: change
      summary: Take back a cordon or a drain
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/pause:
    post:
      x-role: change
      summary: Let the leader end and move nothing by itself
      description: The pause lasts for `seconds`, or until a resume. Orders still work.
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/resume:
    post:
      x-role: change
      summary: End a pause
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/apply:
    post:
      x-role: change
      summary: Run another deployment
      description: The deployment becomes the next revision, unless it is in force already.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order", required: [deployment]}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/scale:
    post:
      x-role: change
      summary: Apply the deployment in force with other numbers of groups
      description: >-
        The cluster makes the new deployment when it commits the order, so no concurrent change is lost. While a
        fallback runs, the answer is 409.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order", required: [groups]}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/diff:
    post:
      x-role: change
      summary: Show what a deployment would change, and change nothing
      description: >-
        The running generation is compared with the next one, so a dist-init port that changes with the generation
        differs too. The change of a group is `none` if its launch is equal byte by byte at the same generation. A
        deployment that
        the file of this node does not allow is refused.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order", required: [deployment]}}}
      responses:
        "200":
          description: Lists are in the order of the launch.
          content: {application/json: {schema: {$ref: "#/components/schemas/Difference"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/drill:
    post:
      x-role: change
      summary: Record the order in the events, and then inject a fault
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Drill"}}}
      responses:
        "200":
          description: The fault was injected.
          content: {application/json: {schema: {$ref: "#/components/schemas/DrillResult"}}}
        default: {$ref: "#/components/responses/Refused"}
  /v1/record:
    post:
      x-role: change
      summary: Write a change into the events that the client makes by other means, with the name of the client
      description: "`apply` and `upgrade` use it for the files of the nodes. Only `apply` may send `file`."
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [text],
                                              properties: {text: {type: string, maxLength: 500}, file: {}}}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/maintain:
    post:
      x-role: change
      summary: Save the progress of a maintenance, renew its lease, suspend it, or end it
      description: Only `glm-agent maintain` uses it. The form of `maintenance` may change with each version.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [maintenance], properties: {maintenance: {}}}}}
      responses:
        "200": {$ref: "#/components/responses/Accepted"}
        default: {$ref: "#/components/responses/Refused"}
  /v1/notify:
    post:
      x-role: change
      summary: Send a test message to each webhook of this agent
      description: The answer comes within 12 seconds. It is 404 if the agent has no webhook.
      responses:
        "200":
          description: The result for each webhook.
          content: {application/json: {schema: {$ref: "#/components/schemas/Webhooks"}}}
        default: {$ref: "#/components/responses/Refused"}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "A token of `glm-agent token`. The control socket ignores it."}
    browser: {type: http, scheme: basic,
              description: "The token as the password, with any user name. It gives at most the role read."}

  parameters:
    confirmed:
      name: confirmed
      in: query
      schema: {type: boolean}
      description: >-
        Answer only after a majority has confirmed the leader, and this node has applied everything that was committed
        before the request. If that is not possible, the answer is 503. Every GET request accepts this parameter. It
        needs
        the role view.

  responses:
    Accepted:
      description: >-
        The order is committed. A repeated cordon, uncordon, deployment or order about a node is accepted too. A dry run
        has only the preview.
      content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/Acceptance"},
                                                    {$ref: "#/components/schemas/DryRun"}]}}}
    Refused:
      description: |
        - 400: A parameter or the body cannot be read.
        - 401: The request needs a token, and it has none that this agent knows.
        - 403: The user or the token lacks the role.
        - 404: There is no such path, node, group or shard, or the object does not exist yet. The error lists the known names.
        - 405: The path does not support the method.
        - 409: The command would interrupt the service, is harmful to the nodes, or contradicts a newly committed change.
        - 503: There is no leader or no quorum, the node of a log cannot be reached, or the cluster is not ready.
        - 504: The order was not committed in time, or the leader did not answer. It may still be committed, so check the events.
      content: {application/json: {schema: {$ref: "#/components/schemas/Refusal"}}}

  schemas:
    Switch: {type: integer, enum: [0, 1], default: 0}
    Severity: {enum: [ok, info, unknown, warning, risk, error]}
    Refusal:
      type: object
      required: [error, what_to_do, unknown_name]
      properties:
        error: {type: string}
        what_to_do: {type: [string, "null"], description: "Null if there is no remedy, or if `error` contains it."}
        unknown_name: {type: boolean, description: "The cluster has no node, group or shard of the requested name."}
        preview: {$ref: "#/components/schemas/Preview",
                  description: "Only if the order is refused because it would interrupt the service."}
    Members:
      type: object
      required: [members, leader, join_tokens]
      properties:
        join_tokens:
          description: The tokens with which a node can still join. The order `uninvite` withdraws one.
          type: array
          items:
            type: object
            required: [node, expires]
            properties:
              node: {type: string}
              expires: {$ref: "status.schema.json#/$defs/time"}
        members: {type: array, items: {$ref: "status.schema.json#/$defs/member"}}
        leader: {type: [string, "null"]}
    Plan:
      type: object
      required: [epoch, profile, groups, spares, explanation]
      properties:
        epoch: {type: integer}
        profile: {type: [string, "null"]}
        groups: {type: array, items: {$ref: "#/components/schemas/Assignment"}}
        spares: {type: array, items: {type: string}}
        explanation:
          type: array
          items: {type: string}
          description: Why each rank has its node, and why no plan or no new plan is possible.
    Assignment:
      type: object
      required: [name, role, url, dist_init, bootstrap, store, ranks]
      properties:
        name: {type: string}
        role: {enum: [mixed, prefill, decode, store, router]}
        url: {type: string}
        dist_init: {type: [string, "null"],
                    description: "The address for the newest generation. `ports.turns` changes it."}
        bootstrap: {type: [string, "null"]}
        store: {type: [string, "null"]}
        ranks: {type: array, items: {$ref: "#/components/schemas/PlannedRank"}}
    PlannedRank:
      type: object
      required: [rank, node, address]
      properties:
        rank: {type: integer}
        node: {type: string}
        address: {type: string}
    Problems:
      type: object
      required: [problems, briefing, notes]
      properties:
        briefing: {$ref: "status.schema.json#/properties/briefing"}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}}
        notes: {type: array, items: {type: string}, description: "The calls of clients that the routers lack."}
    Problem:
      type: object
      required: [severity, group, nodes, dies, title, sentences, is_detail]
      properties:
        is_detail: {type: boolean, description: "Whether it only adds to what the briefing says."}
        severity: {enum: [error, warning]}
        group: {type: [string, "null"], description: "Null for a problem of a node or of the cluster."}
        nodes: {type: array, items: {type: string}, description: "For a group, the node that failed first."}
        dies: {type: array, items: {type: integer}, description: "The affected dies of these nodes."}
        title: {type: string}
        sentences: {type: array, items: {type: string}, description: "The most important sentence comes first."}
    Why:
      type: object
      required: [group, state, generation, why, waits_for, next_step, serving, next_launch, restarts, last_failure,
                 last_restart, ranks, starts]
      properties:
        group: {type: string}
        state: {$ref: "status.schema.json#/$defs/group_state"}
        generation: {type: integer}
        why: {type: string}
        waits_for:
          type: [string, "null"]
          description: If the group waits for an operator, this contains the command to type.
        next_step: {type: [string, "null"], description: "What the leader does if the wait lasts."}
        serving: {$ref: "status.schema.json#/$defs/serving"}
        next_launch: {oneOf: [{type: "null"}, {$ref: "status.schema.json#/$defs/time"}]}
        restarts: {type: integer}
        last_failure: {$ref: "status.schema.json#/$defs/last_failure"}
        last_restart: {$ref: "status.schema.json#/$defs/last_restart",
                       description: "It may be newer than the last failure."}
        ranks:
          type: array
          items: {$ref: "#/components/schemas/RankProblem"}
          description: Only the ranks that report a problem.
        starts: {$ref: "#/components/schemas/Starts"}
    Starts:
      type: object
      required: [nodes, slow]
      properties:
        nodes:
          type: array
          description: >-
            The last two generations and the last earlier one that served, on each node that reports. The newest comes
            first.
          items:
            type: object
            required: [generation, rank, node, outcome, seconds, total_seconds]
            properties:
              generation: {type: integer}
              rank: {type: integer}
              node: {type: string}
              outcome: {enum: [served, failed, stopped, null]}
              seconds: {type: object, additionalProperties: {type: number},
                        description: "By phase: imports, meeting, weights, memory, graphs, warmup."}
              total_seconds: {type: number}
        slow:
          type: array
          description: >-
            The nodes of the newest generation whose imports or weights took 50 % and 10 s longer than the median of the
            others.
          items:
            type: object
            required: [node, generation, phase, seconds, usual_seconds]
            properties:
              node: {type: string}
              generation: {type: integer}
              phase: {enum: [imports, weights]}
              seconds: {type: number}
              usual_seconds: {type: number}
    RankProblem:
      type: object
      required: [rank, node, state, why]
      properties:
        rank: {type: integer}
        node: {type: string}
        state: {type: string}
        why: {type: string}
    Deployment:
      type: object
      required: [profile, profile_yaml, model_path, engine, policy]
      properties:
        profile: {type: string}
        profile_yaml: {type: string, description: "The complete profile, with the overrides of the configuration."}
        endpoint: {type: [string, "null"],
                   description: "The setting `endpoint`. The routers of all profiles must listen for it."}
        fallbacks: {type: array, items: {type: string}, description: The complete profiles of the setting `fallback`.}
        routing:
          type: [object, "null"]
          description: The settings `session_affinity` and `model_names`. It is null unless the router is smg.
          required: [has_affinity, model_names]
          properties: {has_affinity: {type: boolean}, model_names: {type: array, items: {type: string}}}
        setup:
          type: object
          description: >
            The settings `python_environment`, `ascend_environment` and `interface`. An order without it keeps those in
            force.
          required: [inherits_environment]
          properties:
            python_environment: {type: [string, "null"]}
            inherits_environment: {type: boolean}
            interface: {type: [string, "null"]}
        model_path: {type: string}
        engine: {oneOf: [{enum: [sglang, rehearsal]}, {$ref: "#/components/schemas/OwnEngine"},
                         {$ref: "#/components/schemas/ImageEngine"}]}
        policy:
          type: object
          description: The settings of `agent.yaml` with these names. A missing setting has its default value.
          properties:
            launch_gate: {type: [string, object]}
            preflight: {enum: ["off", check]}
            fallback_return: {enum: [auto, manual]}
            random_weights: {type: boolean}
            max_slowdown: {type: number}
            timing: {type: object}
    Revisions:
      type: object
      required: [revisions, files]
      properties:
        files:
          description: The changes of the API key, and of the settings outside the deployment. The oldest comes first.
          type: array
          items:
            type: object
            required: [after_revision, time, user, added, changed, removed, has_failed]
            properties:
              after_revision: {type: integer}
              time: {type: string}
              user: {type: [string, "null"]}
              added: {type: array, items: {type: string}}
              changed: {type: array, items: {type: string}}
              removed: {type: array, items: {type: string}}
              has_failed: {type: boolean}
        revisions:
          type: array
          items:
            type: object
            required: [revision, time, user, node, profile, changes, same_as, has_failed]
            properties:
              has_failed: {type: boolean, description: "Whether the cluster has rolled it back."}
              revision: {type: integer}
              time: {type: string}
              user: {type: [string, "null"], description: "Who applied it. Null if a file seeded it."}
              node: {type: [string, "null"], description: "The node that took the order, or whose file seeded it."}
              profile: {type: string}
              changes:
                type: [array, "null"]
                description: >-
                  What differs from the revision before. Null if the cluster lacks that one. Secrets are hidden.
                items:
                  type: object
                  required: [setting, old, new]
                  properties:
                    setting: {type: string}
                    old: {type: [string, "null"]}
                    new: {type: [string, "null"]}
              same_as: {type: [integer, "null"], description: "The newest earlier revision with the same deployment."}
    OwnEngine:
      type: object
      required: [command]
      properties:
        command: {type: array, items: {type: string}}
    ImageEngine:
      type: object
      required: [image, mounts]
      properties:
        image: {type: string}
        docker_options: {type: [array, "null"], items: {type: string}}
        mounts: {type: array, items: {type: string}}
    Event:
      type: object
      required: [sequence, time, kind, node, group, generation, text, log_tail, asked_by, restart]
      properties:
        sequence: {type: integer}
        time: {$ref: "status.schema.json#/$defs/time"}
        kind: {type: string, description: "control.md lists the kinds."}
        node: {type: [string, "null"]}
        group: {type: [string, "null"]}
        generation: {type: [integer, "null"]}
        text: {type: string}
        log_tail:
          type: array
          items: {type: string}
          description: For `ended` and `failed`, the last three log lines of the rank that failed.
        asked_by:
          type: [object, "null"]
          required: [name, node]
          properties: {name: {type: string}, node: {type: string}}
          description: The user or token that gave the order, and the node that took it. Null if the leader has decided.
        restart:
          $ref: "status.schema.json#/$defs/last_restart"
          description: Null except in a `ready` event that ends a restart.
    Restarts:
      type: object
      required: [restarts, groups]
      properties:
        restarts: {type: array, items: {$ref: "status.schema.json#/$defs/restart"}}
        groups: {type: array, items: {$ref: "#/components/schemas/GroupRepairs"}}
    GroupRepairs:
      type: object
      required: [group, repairs]
      properties:
        group: {type: string}
        repairs: {$ref: "status.schema.json#/$defs/repairs"}
    Progress:
      type: object
      required: [progress]
      properties:
        progress: {type: string, description: "Names the nodes that have not answered. It comes once per second."}
    Examination:
      type: object
      required: [worst, checks, findings, failed_groups, unexamined, reused]
      properties:
        worst: {$ref: "#/components/schemas/Severity"}
        checks: {type: array, items: {$ref: "#/components/schemas/Check"}}
        findings: {type: array, items: {$ref: "#/components/schemas/Finding"}}
        failed_groups:
          type: array
          items: {type: string}
          description: The groups whose last launch failed, whether or not it is repeated.
        unexamined:
          type: array
          items: {type: string}
          description: Nodes with /dev/davinci* for which check 1 or 8 has an unknown result.
        reused:
          type: array
          description: The results that a node had from an earlier examination.
          items:
            type: object
            required: [node, subject, age_seconds]
            properties:
              node: {type: string}
              subject: {enum: [inventory, preflight]}
              age_seconds: {type: integer}
    Check:
      type: object
      required: [number, name, state]
      properties:
        number: {type: integer}
        name: {type: string}
        state: {$ref: "#/components/schemas/Severity", description: "That of the most serious finding."}
    Finding:
      type: object
      required: [check, severity, node, dies, evidence, remedy]
      properties:
        check: {type: integer}
        severity: {$ref: "#/components/schemas/Severity"}
        node: {type: [string, "null"], description: "Null for the cluster as a whole."}
        dies: {type: array, items: {type: integer}, description: "Empty for the node as a whole."}
        evidence: {type: string}
        remedy: {type: string}
    KnownInventory:
      description: The last inventory that a node has sent to the leader.
      type: object
      required: [node, reported_at, inventory]
      properties:
        node: {type: string}
        reported_at: {$ref: "status.schema.json#/$defs/time"}
        inventory: {type: object, description: "inventory.md specifies it."}
    Order:
      description: Each order uses only some of the members.
      type: object
      properties:
        group: {type: [string, "null"],
                description: "Without a group, a stop or a start concerns the whole deployment."}
        node: {type: string, description: "For a cordon, a drain or an uncordon."}
        nodes: {type: array, items: {type: string}, description: "Several nodes in place of `node`."}
        force: {type: boolean, description: "For a drain: stop the groups that no other node can take."}
        deployment: {$ref: "#/components/schemas/Deployment"}
        groups: {type: object, additionalProperties: {type: integer, minimum: 1, maximum: 256},
                 description: "For scale: the number of groups of prefill, decode or mixed, or of routers."}
        seconds: {type: [integer, "null"], minimum: 1, maximum: 31536000, description: "For a pause: its time limit."}
        dry_run: {type: boolean, description: "Answer with the preview, and change nothing."}
        interrupt: {type: boolean, description: "Accept a time in which no request is answered."}
        at_once: {type: boolean,
                  description: "End the groups now, without a replacement and without finishing their requests."}
        no_borrow: {type: boolean, description: "Never stop a group of another role to get nodes for a replacement."}
        keyless: {type: boolean, description: "Accept a new deployment that demands no key from clients."}
        no_trial: {type: boolean, description: "Keep a change, also if it fails or is much slower."}
    MembersOrder:
      type: object
      required: [order, node]
      properties:
        order: {enum: [add, remove, promote, demote, lead, invite, uninvite, revoke]}
        node: {type: string}
        address: {type: string, description: "An IPv4 or IPv6 address. `add` needs it, and `invite` for a new node."}
        super_pod: {type: string, description: "Only for `add` and `invite`."}
        force: {type: boolean, description: "Only for `remove`."}
        lifetime_seconds: {type: integer,
                           description: "Only for `invite`: how long the join token is valid. The default is 3600."}
    DryRun:
      type: object
      required: [preview]
      properties:
        preview: {$ref: "#/components/schemas/Preview"}
    Preview:
      description: What the order does if nothing fails. It includes the rest of earlier orders.
      type: object
      required: [steps, lowest, final, loads_without_answer, interrupts, serves_at_end, load_seconds, stuck]
      properties:
        steps: {type: array, items: {$ref: "#/components/schemas/Step"}}
        trials: {type: [array, "null"], items: {$ref: "#/components/schemas/Trial"}}
        lowest: {type: array, items: {$ref: "#/components/schemas/Capacity"},
                 description: "The smallest number of serving groups of each role."}
        final: {type: array, items: {$ref: "#/components/schemas/Capacity"}}
        shortage: {type: [array, "null"], items: {$ref: "#/components/schemas/Capacity"},
                   description: "The roles that lose at least half of their groups for a while."}
        loads_without_answer: {type: integer,
                               description: "The loads, one after the other, during which no request is answered."}
        interrupts: {type: boolean, description: "Whether there is any time without an answer."}
        serves_now: {type: boolean}
        serves_at_end: {type: boolean}
        moves_address: {type: boolean,
                        description: "Whether the floating address leaves its node. That cuts the requests in flight."}
        closed_endpoint: {type: [string, "null"],
                          description: "The endpoint that clients use now, if the order sets another one."}
        load_seconds: {type: [number, "null"], description: "The longest last load of the groups that load."}
        stuck: {type: array, items: {type: string}, description: "The groups that stay as they are, for lack of nodes."}
    Trial:
      description: These groups must serve for some seconds before the next step.
      type: object
      required: [groups, after_steps, seconds, loads, loads_without_answer]
      properties:
        groups: {type: array, items: {type: string}}
        after_steps: {type: integer, description: "The number of steps before it."}
        seconds: {type: number}
        loads: {type: integer, description: "The loads of the way back, if these groups fail."}
        loads_without_answer: {type: integer, description: "The same, one after the other and without an answer."}
    Step:
      type: object
      required: [kind, group, nodes, after_loads]
      properties:
        kind:
          enum: [load, admit, drain, end]
          description: >-
            The group starts; it has passed its test, and gets requests; it finishes its requests, and ends; it ends
            without that.
        group: {type: string}
        nodes: {type: array, items: {type: string}}
        after_loads: {type: integer, description: "The loads that must finish one after the other before this step."}
        why: {type: [string, "null"], description: Why a group ends that the order does not name.}
    Capacity:
      type: object
      required: [role, serving, wanted]
      properties: {role: {type: string}, serving: {type: integer}, wanted: {type: integer}}
    Acceptance:
      type: object
      required: [accepted, order, group, node, generation, text]
      properties:
        accepted: {const: true}
        order: {type: string, description: "The last word of the path."}
        group: {type: [string, "null"]}
        node: {type: [string, "null"]}
        generation:
          type: [integer, "null"]
          description: >-
            The generation of the group when the order arrived. After a restart, wait until a higher one is ready.
        text:
          type: string
          description: Tells people what follows. It also names absent agents whose version could not read the order.
        token: {type: [string, "null"], description: "The join token of an `invite`."}
    Difference:
      type: object
      required: [profile, from, settings, groups]
      properties:
        profile: {type: string}
        from: {type: [string, "null"]}
        settings:
          type: array
          items:
            type: object
            required: [setting, old, new]
            properties: {setting: {type: string}, old: {type: [string, "null"]}, new: {type: [string, "null"]}}
        groups: {type: array, items: {$ref: "#/components/schemas/GroupDifference"}}
        notice: {type: [string, "null"], description: What clients will notice of the new routers.}
    GroupDifference:
      type: object
      required: [group, change, ranks]
      properties:
        group: {type: string}
        change: {enum: [none, restarts, starts, ends]}
        generation: {type: integer}
        ranks: {type: array, items: {$ref: "#/components/schemas/RankDifference"}}
    RankDifference:
      type: object
      required: [rank, node, old_node, difference]
      properties:
        rank: {type: integer}
        node: {type: [string, "null"]}
        old_node: {type: [string, "null"]}
        difference: {$ref: "#/components/schemas/LaunchDifference"}
    LaunchDifference:
      type: object
      required: [environment, argv, host]
      properties:
        environment: {type: array, items: {$ref: "#/components/schemas/WordChange"}}
        argv: {type: array, items: {$ref: "#/components/schemas/WordChange"}}
        host: {type: array, items: {$ref: "#/components/schemas/WordChange"}}
    WordChange:
      type: object
      required: [after, old, new]
      properties:
        after: {type: [string, "null"], description: "The last common line or word before the change."}
        old: {type: array, items: {type: string}}
        new: {type: array, items: {type: string}}
    Drill:
      type: object
      required: [what, target]
      properties:
        what: {enum: [kill-shard, freeze-shard, thaw-shard, kill-agent, freeze-agent]}
        target: {type: string, description: "A rank such as decode-0/1, or the node of an agent."}
        seconds: {type: integer, default: 10, maximum: 60, description: "How long an agent is frozen."}
    DrillResult:
      type: object
      required: [what, target, node, injected_at, processes]
      properties:
        what: {type: string}
        target: {type: string}
        node: {type: string}
        injected_at: {$ref: "status.schema.json#/$defs/time"}
        processes: {type: array, items: {type: integer}, description: "The processes that received the signal."}
    ScrapeTarget:
      type: object
      required: [targets, labels]
      properties:
        targets: {type: array, items: {type: string}}
        labels: {$ref: "#/components/schemas/ScrapeLabels"}
    ScrapeLabels:
      type: object
      required: [cluster, node]
      properties:
        cluster: {type: string}
        node: {type: string}
    Webhooks:
      type: object
      required: [webhooks]
      properties:
        webhooks: {type: array, items: {$ref: "#/components/schemas/Webhook"}}
    Webhook:
      description: The counts omit test messages.
      type: object
      required: [name, failure, delivered_events, dropped_events]
      properties:
        name: {type: string, description: "The place in the configuration file."}
        failure: {type: [string, "null"], description: "Null if the receiver has accepted the message."}
        delivered_events: {type: integer}
        dropped_events: {type: integer}
