namespace Replication.Federation.Redis;

/// <summary>The Lua scripts of reads. A script is atomic, so the server's state and all rows belong together.</summary>
/// <remarks>Each reply starts with the fields of <see cref="ServerState"/>. Scripts that read rows take the prefix,
/// the index, the row limit, the byte limit and three flags. They add whether a key was skipped, and then keys and
/// values in turn. A hash is an array of fields and values.</remarks>
internal static class ReadScripts
{
    /// <summary>Error codes: the mapping does not fit, the ACL hides a key, and a replica has no data yet.</summary>
    public const string Unsupported = "UNSUPPORTED", Hidden = "HIDDEN", Unsynchronized = "UNSYNCHRONIZED";

    public static readonly Script State = new(Header + "return reply");

    /// <summary>Reads the keys that follow the common arguments.</summary>
    public static readonly Script Keys = new(Header + Rows + """
        for i = 8, #ARGV do
          if not add(ARGV[i]) then break end
        end
        return failure or reply
        """);

    /// <summary>Reads the range whose bounds follow the common arguments.</summary>
    public static readonly Script Index = new(Header + Rows + """
        local lowest = redis.pcall('ZRANGE', index, 0, 0, 'WITHSCORES')
        if lowest.err then
          return isWrongType(lowest) and fail('The index is not a sorted set. Check Index.') or refusal(lowest)
        elseif not lowest[2] then
          return fail('The index does not exist. Check Index, or add an empty member to keep an empty index.')
        elseif lowest[2] ~= redis.call('ZRANGE', index, -1, -1, 'WITHSCORES')[2] then
          return fail('The index has different scores, so it is not in key order. Give every member the score 0.')
        end
        local min, max = '[' .. ARGV[8], ARGV[9] == '' and '+' or '(' .. ARGV[9]
        for _ = 1, 1000 do
          local keys = redis.call('ZRANGEBYLEX', index, min, max, 'LIMIT', 0, 100)
          for _, key in ipairs(keys) do
            if not add(key) then return failure or reply end
          end
          if #keys < 100 then return reply end
          min = '(' .. keys[#keys]
        end
        return fail('100,000 members of the index did not fill a page. Remove those of expired and deleted keys.')
        """);

    /// <summary>Takes a cursor, a pattern and the key limit. Adds the process's id, the next cursor and names.
    /// </summary>
    /// <remarks>A step takes a few milliseconds. Smaller ones would cost a distant server too many round trips.
    /// </remarks>
    public static readonly Script List = new(Header + """
        if redis.call('DBSIZE') > tonumber(ARGV[3]) then
          return fail('The database holds more than ' .. ARGV[3] .. ' keys. Use an Index, or raise MaxScanKeys.')
        end
        local step = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2], 'COUNT', 4000)
        return { reply[1], string.match(redis.call('INFO', 'server'), 'run_id:(%w+)') or '', step[1], step[2] }
        """);

    // An offset proves nothing on a primary without a backlog, where it stands still, or on a replica that accepts
    // writes. A replica that has lost its place reports 1. Offsets stay text, because Lua has no 64-bit integers.
    private const string Header = """
        local info = redis.call('INFO', 'replication') .. redis.call('INFO', 'cluster')
        local function has(text) return string.find(info, text, 1, true) end
        local function field(name)
          local _, last = has(name)
          return last and string.match(info, '^%w*', last + 1) or ''
        end
        local function fail(message) return redis.error_reply('UNSUPPORTED ' .. message) end
        if has('cluster_enabled:1') then
          return fail('Redis Cluster is not supported. Use a standalone server or one of its replicas.')
        elseif has('master_link_down_since_seconds:-1') then
          return redis.error_reply('UNSYNCHRONIZED The replica has not synchronized yet.')
        end
        local isPrimary = has('role:master')
        local offset = field(isPrimary and 'master_repl_offset:' or 'slave_repl_offset:')
        if not has(isPrimary and 'repl_backlog_active:1' or 'slave_read_only:1') or offset == '1' then offset = '' end
        local reply = { { isPrimary and 1 or 0, field('master_replid:'), offset } }

        """;

    // "add" stops after the first row that PageBuilder refuses, which is how that learns that the range continues.
    // A hash therefore never counts for more bytes than its JSON has.
    private const string Rows = """
        local prefix, index, maxRows, maxBytes = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
        local keysOnly, readsHashes, skips = ARGV[5] == '1', ARGV[6] == '1', ARGV[7] == '1'
        local rows, bytes, failure = 0, 0, nil
        reply[2] = 0
        local function isWrongType(result) return string.find(result.err, 'WRONGTYPE', 1, true) end
        local function refusal(result)
          return string.find(result.err, 'access', 1, true) and redis.error_reply('HIDDEN by the ACL') or result
        end
        local function readHash(name)
          if keysOnly then return '', 0 end
          if redis.call('HLEN', name) > 10000 then
            failure = fail('A Redis hash has more than 10,000 fields, and reading it would block the server. '
              .. 'Choose a KeyPrefix or an Index without it.')
            return nil
          end
          local fields, size = redis.call('HGETALL', name), 0
          for _, text in ipairs(fields) do size = size + #text + 3 end
          return fields, size
        end
        local function read(name)
          local value = redis.pcall(keysOnly and 'STRLEN' or 'GET', name)
          if type(value) ~= 'table' then
            if keysOnly then value = (value > 0 or redis.call('EXISTS', name) == 1) and '' end
            return value, value and #value
          elseif not isWrongType(value) then
            failure = refusal(value)
          elseif readsHashes and redis.call('TYPE', name).ok == 'hash' then
            return readHash(name)
          elseif skips then
            reply[2] = 1
          else
            failure = fail('A Redis key is not a string' .. (readsHashes and ' or a hash. Set '
              or '. Set HashesAsJson or ') .. 'SkipOtherTypes, or choose a KeyPrefix or an Index without it.')
          end
        end
        local function add(key)
          if prefix .. key == index then return true end
          local value, size = read(prefix .. key)
          if value then
            rows, bytes = rows + 1, bytes + #key + size
            reply[2 * rows + 1], reply[2 * rows + 2] = key, value
          end
          return not failure and rows < maxRows and (bytes <= maxBytes or rows < 2)
        end

        """;
}

/// <summary>A script that only reads.</summary>
internal sealed class Script(string text)
{
    /// <summary>Gets the text for servers before Redis 7, which know no flags.</summary>
    public string Plain => text;

    /// <summary>Gets the text that also runs while writes are paused, as they are during a failover.</summary>
    public string Flagged { get; } = "#!lua flags=no-writes\n" + text;
}
