# Sidekiq loads this file for its job. As a program, it adds jobs for workers.ts, as producer.py does.

require "json"
require "sidekiq"
require "sidekiq/api"

$stdout.sync = true

class NumberedJob
    include Sidekiq::Job

    def perform(number)
        sleep 0.02
        $stdout.write "job #{number} has run\n"
    end
end

module Producer
    def self.add(queue, number)
        NumberedJob.set(queue: queue).perform_async(number)
    end

    def self.unfinished(queue)
        Sidekiq::Queue.new(queue).size + Sidekiq::RetrySet.new.size + Sidekiq::DeadSet.new.size
    end
end

if $PROGRAM_NAME == __FILE__
    $stdin.each_line { |line| puts JSON.generate(Producer.public_send(*JSON.parse(line))) }
end
