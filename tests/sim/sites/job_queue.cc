#include "sim/sites/job_queue.h"

#include <array>
#include <string>

namespace kvstore::storm {
namespace {

// The keys that hold jobs. A spare key gets a random type whenever it is created.
constexpr std::array kJobLists{"q:a:wait", "q:a:active", "q:k:done"};
constexpr std::array kJobSets{"q:c:failed", "q:m:retried"};
constexpr const char* kJobStream = "q:f:log";
constexpr std::array kSpareKeys{"q:d:spare", "q:d:spare2", "q:h:spare", "q:n:spare"};
constexpr std::array kCollectionTypes{"list", "set", "zset", "hash", "stream"};

constexpr const char* kLargeList = "q:l:large";
constexpr const char* kLargeCopy = "q:e:large";
constexpr const char* kSessionHash = "q:g:session";
constexpr const char* kFieldsHash = "q:j:fields";

constexpr std::string_view kJobFunctions = R"(
local call = redis.call
local function kind(key) return call('TYPE', key).ok end
local function job(n) return n .. ':' .. string.rep('x', n * 37 % 200) end
local function length(key)
    local name = ({list = 'LLEN', set = 'SCARD', zset = 'ZCARD', hash = 'HLEN', stream = 'XLEN'})[kind(key)]
    return name and call(name, key) or 0
end
local function jobs(key)
    local t, found = kind(key), {}
    if t == 'list' then return call('LRANGE', key, 0, -1) end
    if t == 'set' then return call('SMEMBERS', key) end
    if t == 'zset' then return call('ZRANGE', key, 0, -1) end
    if t == 'hash' then return call('HKEYS', key) end
    for i, entry in ipairs(call('XRANGE', key, '-', '+')) do found[i] = entry[2][2] end
    return found
end
local function take(key)
    local t = kind(key)
    if t == 'list' then return call('LPOP', key) end
    if t == 'set' then return call('SPOP', key) end
    if t == 'zset' then return call('ZPOPMIN', key)[1] end
    if t == 'hash' then
        local field = call('HRANDFIELD', key)
        call('HDEL', key, field)
        return field
    end
    local entry = call('XRANGE', key, '-', '+', 'COUNT', 1)[1]
    call('XDEL', key, entry[1])
    return entry[2][2]
end
local function put(key, new_kind, name)
    local t = kind(key)
    if t == 'none' then t = new_kind end
    if t == 'list' then call('RPUSH', key, name)
    elseif t == 'set' then call('SADD', key, name)
    elseif t == 'zset' then call('ZADD', key, #name, name)
    elseif t == 'hash' then call('HSET', key, name, 'held')
    else call('XADD', key, '*', 'job', name) end
end
)";

constexpr std::string_view kCreateJobs = R"(
for n = tonumber(ARGV[2]), tonumber(ARGV[3]) do put(KEYS[1], ARGV[1], job(n)) end)";
constexpr std::string_view kMoveJobs = R"(
for _ = 1, math.min(tonumber(ARGV[2]), length(KEYS[1])) do put(KEYS[2], ARGV[1], take(KEYS[1])) end)";
constexpr std::string_view kRecreateJobs = R"(
local all = jobs(KEYS[1])
call('DEL', KEYS[1])
for _, name in ipairs(all) do put(KEYS[2], ARGV[1], name) end)";
constexpr std::string_view kCopyAndDelete = R"(
if redis.call('COPY', KEYS[1], KEYS[2]) == 1 then redis.call('DEL', KEYS[1]) end)";
// The TTL is short, so it also runs out on a copy that is cut off while the source renews it.
constexpr std::string_view kRenewSession = R"(
if redis.call('EXISTS', KEYS[1]) == 0 then
    for n = 1, 40 do redis.call('HSET', KEYS[1], n, string.rep('s', 80)) end
end
if ARGV[2] then redis.call('HSET', KEYS[1], ARGV[2], string.rep('t', 80 + ARGV[1] % 50)) end
redis.call('PEXPIRE', KEYS[1], ARGV[1]))";

// It removes so much that pages are dropped, and deleted by later writes.
constexpr std::string_view kFillAndTrimRanks = R"(
local words = {}
for i = 0, 1499 do words[2 * i + 1], words[2 * i + 2] = i, i end
redis.call('ZADD', KEYS[1], unpack(words))
redis.call('ZREMRANGEBYRANK', KEYS[1], ARGV[1], ARGV[1] + 1399))";

// KEYS has the keys of jobs, and then the six others.
constexpr std::string_view kAuditJobs = R"(
local session, fields, large, large_copy, counter, counters = unpack(KEYS, #KEYS - 5)
local wanted, is_full, count = tonumber(ARGV[1]), ARGV[2] == 'elements', call('GET', counter) or '0'
local function problem()
    local total, seen = 0, {}
    for i = 1, #KEYS - 6 do
        total = total + length(KEYS[i])
        for _, name in ipairs(is_full and jobs(KEYS[i]) or {}) do
            if seen[name] then return 'a job is in both ' .. seen[name] .. ' and ' .. KEYS[i] end
            seen[name] = KEYS[i]
        end
    end
    if total ~= wanted then return total .. ' of ' .. wanted .. ' jobs' end
    for n = 1, is_full and wanted or 0 do
        if not seen[job(n)] then return 'job ' .. n .. ' is missing' end
    end
    for _, key in ipairs({session, large, large_copy}) do
        local size = (is_full and key == session) and #jobs(key) or length(key)
        if size ~= 0 and size ~= 40 then return key .. ' has ' .. size .. ' of 40 elements' end
    end
    for n = 1, is_full and 30 or 0 do
        if call('HEXISTS', fields, 'kept' .. n) == 0 then return 'a field without a TTL is gone' end
    end
    if count ~= (call('HGET', counters, 'count') or '0') then return 'half of a transaction' end
    return ''
end
return {problem(), tonumber(count)})";

constexpr std::string_view kDumpKeys = R"(
local keys, found = redis.call('KEYS', 'q:*'), {}
table.sort(keys)
for _, key in ipairs(keys) do
    found[#found + 1] = key
    found[#found + 1] = redis.sha1hex(redis.call('DUMP', key)) .. ' ' .. redis.call('PEXPIRETIME', key)
end
return found)";

struct JobKey {
    Bytes key;
    Bytes type;  // if it has to be created
};

Bytes draw_one(Random& random, const auto& names) {
    return names[random.below(names.size())];
}

JobKey draw_job_key(Random& random) {
    switch (random.below(8)) {
        case 0:
        case 1: return {draw_one(random, kJobLists), "list"};
        case 2: return {draw_one(random, kJobSets), "set"};
        case 3: return {kJobStream, "stream"};
        default: return {draw_one(random, kSpareKeys), draw_one(random, kCollectionTypes)};
    }
}

Bytes with_job_functions(std::string_view script) {
    return Bytes(kJobFunctions).append(script);
}

}  // namespace

JobQueue::JobQueue(Random& random)
    : random_(random), job_count_(random.between(40, 160)), has_large_list_(random.chance(1, 16)) {}

Bytes JobQueue::draw_bound(Random& random) {
    return Bytes(kPrefix) + static_cast<char>('b' + random.below(13));
}

RespCommands JobQueue::create() {
    RespCommands commands{{"XGROUP", "CREATE", kJobStream, "workers", "0", "MKSTREAM"}};
    for (std::uint64_t first = 1; first <= job_count_;) {
        const std::uint64_t last = std::min(job_count_, first + random_.below(40));
        const JobKey to = draw_job_key(random_);
        commands.push_back({"EVAL",
                            with_job_functions(kCreateJobs),
                            "1",
                            to.key,
                            to.type,
                            std::to_string(first),
                            std::to_string(last)});
        first = last + 1;
    }
    RespCommand fields{"HSET", kFieldsHash};
    for (int n = 1; n <= 30; ++n) {
        fields.insert(fields.end(), {"kept" + std::to_string(n), Bytes(80, 'f')});
    }
    commands.push_back(std::move(fields));
    if (has_large_list_) {
        commands.push_back({"RPUSH", kLargeList});
        commands.back().resize(2 + 40, Bytes(60'000, 'l'));
    }
    return commands;
}

RespCommands JobQueue::draw_move() {
    const JobKey from = draw_job_key(random_);
    const JobKey to = draw_job_key(random_);
    const Bytes list = draw_one(random_, kJobLists);
    const Bytes other_list = draw_one(random_, kJobLists);
    const Bytes spare = draw_one(random_, kSpareKeys);
    const Bytes other_spare = draw_one(random_, kSpareKeys);
    switch (random_.below(12)) {
        case 0:
        case 1:
        case 2: return {{"LMOVE", list, other_list, "LEFT", "RIGHT"}};
        case 3:
            return {{"MULTI"},
                    {"RPOPLPUSH", list, other_list},
                    {"INCR", "q:b:count"},
                    {"HINCRBY", "q:i:counts", "count", "1"},
                    {"EXEC"}};
        case 4: return {{"RENAMENX", spare, other_spare}};
        case 5: return {{"EVAL", Bytes(kCopyAndDelete), "2", spare, other_spare}};
        case 6: {
            // The stream with the consumer group is never deleted.
            const Bytes& key = from.key == kJobStream ? spare : from.key;
            const JobKey& target = key == from.key && random_.chance(1, 2) ? from : to;
            return {{"EVAL", with_job_functions(kRecreateJobs), "2", key, target.key, target.type}};
        }
        default: {
            const Bytes count = std::to_string(random_.chance(1, 4) ? random_.between(2, 30) : 1);
            return {{"EVAL", with_job_functions(kMoveJobs), "2", from.key, to.key, to.type, count}};
        }
    }
}

RespCommands JobQueue::draw_other_write() {
    const Bytes number = std::to_string(random_.between(1, 40));
    const Bytes short_ms = std::to_string(random_.between(200, 1500));
    switch (random_.below(10)) {
        case 0: return {{"EVAL", Bytes(kRenewSession), "1", kSessionHash, short_ms, number}};
        case 1: return {{"EVAL", Bytes(kRenewSession), "1", kSessionHash, short_ms}};
        case 2: return {{"PEXPIRE", kSessionHash, short_ms}};
        case 3:
        case 4: {
            const Bytes ms = random_.chance(1, 4) ? "3600000" : short_ms;
            // The small hash has no other fields, so it goes with its last one.
            const Bytes key = random_.chance(2, 3) ? kFieldsHash : "q:j:small";
            return {{"HSETEX", key, "PX", ms, "FIELDS", "1", "timed" + number, "v"}};
        }
        case 5:
            return {{"XREADGROUP",
                     "GROUP",
                     "workers",
                     number,
                     "COUNT",
                     "3",
                     "STREAMS",
                     kJobStream,
                     ">"}};
        case 6: return {{"COPY", draw_job_key(random_).key, "q:o:snapshot", "REPLACE"}};
        case 7: return {{"RENAME", "q:o:snapshot", "q:b:snapshot"}};
        case 8: return {{"SET", "q:c:lock" + number, "held", "PX", short_ms}};
        default: break;
    }
    if (has_large_list_ && random_.chance(1, 2)) {
        return {{"COPY", kLargeList, kLargeCopy, "REPLACE"}};
    }
    if (number.ends_with('0')) {
        return {{"EVAL", Bytes(kFillAndTrimRanks), "1", "q:l:ranks", number}};
    }
    return {{"DEL", "q:b:snapshot", kLargeCopy}};
}

RespCommands JobQueue::draw_write() {
    return random_.chance(3, 5) ? draw_move() : draw_other_write();
}

RespCommands JobQueue::keep_session() {
    return {{"EVAL", Bytes(kRenewSession), "1", kSessionHash, "3600000"}};
}

RespCommands JobQueue::draw_audit() {
    return audit(random_.chance(1, 4) ? "elements" : "lengths");
}

RespCommands JobQueue::audit(std::string_view depth) const {
    std::vector<Bytes> keys{kJobStream};
    keys.insert(keys.end(), kJobLists.begin(), kJobLists.end());
    keys.insert(keys.end(), kJobSets.begin(), kJobSets.end());
    keys.insert(keys.end(), kSpareKeys.begin(), kSpareKeys.end());
    keys.insert(keys.end(),
                {kSessionHash, kFieldsHash, kLargeList, kLargeCopy, "q:b:count", "q:i:counts"});
    RespCommand command{"EVAL_RO", with_job_functions(kAuditJobs), std::to_string(keys.size())};
    command.insert(command.end(), keys.begin(), keys.end());
    command.insert(command.end(), {std::to_string(job_count_), Bytes(depth)});
    return {command};
}

RespCommands JobQueue::dump() {
    return {{"EVAL_RO", Bytes(kDumpKeys), "0"}};
}

}  // namespace kvstore::storm
