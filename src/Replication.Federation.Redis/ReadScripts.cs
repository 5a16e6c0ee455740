namespace Replication.Federation.Redis;

/// <summary>The Lua scripts of reads. A script is atomic, so the server's role and all rows come from one state.
/// </summary>
/// <remarks>Each takes the prefix, from, to, the row limit, the byte limit, the key limit, and 1 for keys only.
/// It returns 1 on a primary or 0 on a replica, followed by keys and values in turn.</remarks>
internal static class ReadScripts
{
    public const string Get = Common + """
        add(from)
        return reply
        """;

    public const string ScanIndex = Common + """
        local lowest = redis.call('ZRANGE', KEYS[1], 0, 0, 'WITHSCORES')[2]
        if not lowest then
          return fail('The index does not exist. Check Index, or add an empty member to keep an empty index.')
        elseif lowest ~= redis.call('ZRANGE', KEYS[1], -1, -1, 'WITHSCORES')[2] then
          return fail('The index has different scores, so it is not in key order. Give every member the score 0.')
        end
        local min, max = '[' .. from, to == '' and '+' or '(' .. to
        for _ = 1, 1000 do
          local keys = redis.call('ZRANGEBYLEX', KEYS[1], min, max, 'LIMIT', 0, 100)
          for _, key in ipairs(keys) do
            if not add(key) then return reply end
          end
          if #keys < 100 then return reply end
          min = '(' .. keys[#keys]
        end
        return fail('100,000 members of the index did not fill a page. Remove those of expired and deleted keys.')
        """;

    // Lua compares strings by the server's locale. Every locale orders digits alike, so keys are compared as digits.
    public const string ScanAll = Common + """
        if redis.call('DBSIZE') > tonumber(ARGV[6]) then
          return fail('The database holds more than ' .. ARGV[6] .. ' keys. Use an Index, or raise MaxScanKeys.')
        end
        local digits = {}
        for byte = 0, 255 do digits[string.char(byte)] = string.format('%03d', byte) end
        local function encode(key) return (string.gsub(key, '.', digits)) end
        local min, max, codes, keys = encode(from), encode(to), {}, {}
        for _, name in ipairs(redis.call('KEYS', '*')) do
          if string.sub(name, 1, #prefix) == prefix then
            local key = string.sub(name, #prefix + 1)
            local code = encode(key)
            if code >= min and (to == '' or code < max) then
              codes[#codes + 1], keys[code] = code, key
            end
          end
        end
        table.sort(codes)
        for _, code in ipairs(codes) do
          if not add(keys[code]) then break end
        end
        return reply
        """;

    // "add" stops after the first row that PageBuilder refuses, which is how that learns that the range continues.
    private const string Common = """
        local prefix, from, to, maxRows, maxBytes = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4]), tonumber(ARGV[5])
        local info = redis.call('INFO', 'replication') .. redis.call('INFO', 'cluster')
        local function has(text) return string.find(info, text, 1, true) end
        local function fail(message) return redis.error_reply('UNSUPPORTED ' .. message) end
        if has('cluster_enabled:1') then
          return fail('Redis Cluster is not supported. Use a standalone server or one of its replicas.')
        elseif has('master_link_down_since_seconds:-1') then
          return redis.error_reply('ERR The replica has not synchronized yet. Check its link to the primary.')
        end
        local reply, rows, bytes = { has('role:master') and 1 or 0 }, 0, 0
        local function read(name)
          if ARGV[7] ~= '1' then return redis.call('GET', name) end
          return (redis.call('STRLEN', name) > 0 or redis.call('EXISTS', name) == 1) and ''
        end
        local function add(key)
          local value = prefix .. key ~= KEYS[1] and read(prefix .. key)
          if value then
            rows, bytes = rows + 1, bytes + #key + #value
            reply[2 * rows], reply[2 * rows + 1] = key, value
          end
          return rows < maxRows and (bytes <= maxBytes or rows < 2)
        end

        """;
}
